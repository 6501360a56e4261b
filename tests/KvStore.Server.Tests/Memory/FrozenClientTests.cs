using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>
/// A frozen client has asked for several times the heap, and reads nothing from its socket. Other clients must still
/// get large answers.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class FrozenClientTests
{
    [Fact]
    public async Task Ranges_ThatAreNotRead_DoNotKeepTheMemoryForAnswers()
    {
        using var cluster = await StartAsync([128]);
        await PutAsync(cluster.OpenChannel(0), "a", Noise(400_000));

        var range = await AskBehindUnreadAsync(
            cluster,
            "KV/Range",
            new RangeRequest { Key = Bytes("a") },
            RangeResponse.Parser,
            isRepeated: false
        );

        range.Kvs.Should().ContainSingle();
    }

    [Fact]
    public async Task ListsOfKeys_ThatAreNotRead_DoNotKeepTheMemoryForAnswers()
    {
        const int Keys = 40_000;
        using var cluster = await StartAsync([128]);
        var channel = cluster.OpenChannel(0);
        var lease = await LargeEffectTests.GrantAsync(channel, seconds: 3600);
        for (var key = 0; key < Keys; key += 100)
            await LargeEffectTests.TxnAsync(channel, LargeEffectTests.Attach(lease, key, keyBytes: 20));

        // The thread that applies log entries also builds the key lists for all 300 calls of the frozen client. On a
        // slow machine, the test's own call may time out behind them, so it is retried.
        var list = await AskBehindUnreadAsync(
            cluster,
            "Lease/LeaseTimeToLive",
            new LeaseTimeToLiveRequest { ID = lease, Keys = true },
            LeaseTimeToLiveResponse.Parser,
            isRepeated: true
        );

        list.Keys.Count.Should().Be(Keys);
    }

    private static async Task<TResponse> AskBehindUnreadAsync<TRequest, TResponse>(
        ProcessCluster cluster,
        string method,
        TRequest request,
        MessageParser<TResponse> parser,
        bool isRepeated
    )
        where TRequest : class, IMessage<TRequest>
        where TResponse : class, IMessage<TResponse>
    {
        using var wire = await Http2Wire.TryConnectAsync(cluster.Members[0].ClientPort);
        var calls = Enumerable
            .Range(0, 300)
            .SelectMany(call => Http2Wire.Call((2 * call) + 1, GrpcPaths.EtcdPackage + method, request.ToByteArray()));
        (await wire!.SendAsync([.. Http2Wire.Hello, .. calls], CancellationToken.None)).Should().BeTrue();
        var channel = cluster.OpenChannel(0);
        try
        {
            // Ask twice, because the first call may overtake the frozen client's calls.
            await AskAsync();
            var response = await AskAsync();
            await cluster.Members[0].UntilLoggedAsync("too many requests; refused or ended a call");
            return response;
        }
        finally
        {
            cluster.AssertAllLive();
        }

        Task<TResponse> AskAsync() =>
            isRepeated
                ? EventuallyAsync(() => CallAsync(channel, method, request, parser))
                : CallAsync(channel, method, request, parser);
    }
}
