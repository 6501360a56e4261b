using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>The client library against a real server that goes away and comes back.</summary>
[Trait("Tier", "e2e")]
public sealed class WatcherTests
{
    /// <summary>The server is killed between two writes of a watched key.</summary>
    [Fact]
    public async Task Watcher_ServerKilledAndRestarted_MissesNothingAndRepeatsNothing()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"));
        server.Start();
        await server.UntilReadyAsync();
        using var client = new KvClient(
            new KvClientOptions { Endpoints = [server.Endpoint], CallTimeout = TimeSpan.FromSeconds(20) }
        );
        var watcher = client.Watch.Open(new WatchCreateRequest { Key = ByteString.CopyFromUtf8("key") });
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await using var answers = watcher.ReadAllAsync(limit.Token).GetAsyncEnumerator(limit.Token);
        (await answers.MoveNextAsync()).Should().BeTrue();
        answers.Current.Created.Should().BeTrue();

        for (var round = 0; round < 3; round++)
        {
            var first = await PutAsync(client, limit.Token);
            (await NextAsync(answers)).Should().Equal(first);
            await server.KillAsync();
            server.Start();
            // The client retries a read until the server is back. A write on the broken connection would rightly fail.
            await client.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("key") }, limit.Token);
            var second = await PutAsync(client, limit.Token);
            (await NextAsync(answers)).Should().Equal(second);
        }
    }

    [Fact]
    public async Task Watcher_StartIsCompacted_EndsWithTheReason()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"));
        server.Start();
        await server.UntilReadyAsync();
        using var client = new KvClient(new KvClientOptions { Endpoints = [server.Endpoint] });
        await PutAsync(client, CancellationToken.None);
        var last = await PutAsync(client, CancellationToken.None);
        await client.Kv.CompactAsync(new CompactionRequest { Revision = last });
        var answers = new List<WatchResponse>();
        await foreach (
            var answer in client
                .Watch.Open(new WatchCreateRequest { Key = ByteString.CopyFromUtf8("key"), StartRevision = 1 })
                .ReadAllAsync()
        )
            answers.Add(answer);
        answers[^1].Canceled.Should().BeTrue();
        answers[^1].CompactRevision.Should().Be(last);
    }

    private static async Task<long> PutAsync(KvClient client, CancellationToken cancellationToken)
    {
        var answer = await client.Kv.PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFromUtf8("value") },
            cancellationToken
        );
        return answer.Header.Revision;
    }

    private static async Task<List<long>> NextAsync(IAsyncEnumerator<WatchResponse> answers)
    {
        (await answers.MoveNextAsync()).Should().BeTrue();
        return [.. answers.Current.Events.Select(change => change.Kv.ModRevision)];
    }
}
