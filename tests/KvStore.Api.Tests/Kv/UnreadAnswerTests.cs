using Google.Protobuf;
using KvStore.Grpc.Server;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Clients request large responses and do not read them. The memory budget holds one response of a megabyte.
/// </summary>
public sealed class UnreadAnswerTests : IAsyncLifetime
{
    private const int LargeBytes = 1 << 20;

    private static readonly RangeRequest _large = new() { Key = Bytes("large") };

    private readonly SharedBudget _budget = new(3 * LargeBytes, TimeProvider.System);
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync(answers: _budget);
        await _host.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest { Key = Bytes("large"), Value = ByteString.CopyFrom(new byte[LargeBytes]) }
        );
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Range_Unread_DelaysLargeAnswersAlone()
    {
        using var unread = await BeginAsync("KV/Range", _large);
        var waiting = _host.CallAsync<RangeResponse>("KV/Range", _large);
        await _host.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = Bytes("small"), PrevKv = true });
        (await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("small") }))
            .Count.Should()
            .Be(1);
        waiting.IsCompleted.Should().BeFalse();

        unread.Dispose();
        (await waiting).Kvs.Single().Value.Length.Should().Be(LargeBytes);
    }

    [Fact]
    public async Task Txn_Unread_IsCountedUntilItsClientLeaves()
    {
        var txn = new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = new PutRequest { Key = Bytes("k") } },
                new RequestOp { RequestRange = _large },
            },
        };
        using var unread = await BeginAsync("KV/Txn", txn);
        _budget.HeldBytes.Should().BeInRange(LargeBytes, 3 * LargeBytes);
        var waiting = _host.CallAsync<RangeResponse>("KV/Range", _large);
        unread.Dispose();
        await waiting;
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>Starts a call, and reads only the first DATA frame of its response.</summary>
    private async Task<Http2Wire> BeginAsync(string method, IMessage request)
    {
        var wire = await Http2Wire.ConnectAsync(_host.Http.BaseAddress!.Port);
        await wire.SendAsync(Http2Wire.Hello);
        await wire.SendAsync(Http2Wire.Call(1, ApiHost.Path(method), request.ToByteArray()));
        await wire.UntilAsync(Http2Frame.Data);
        return wire;
    }
}
