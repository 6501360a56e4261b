using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;
using KvStore.Testing;
using KvStore.TestServer;

namespace KvStore.Client.Tests;

/// <summary>After a client is disposed, none of its calls may hang.</summary>
public sealed class DisposalTests
{
    [Fact]
    public async Task Streams_OfADisposedClient_End()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        var lease = await client.Lease.GrantAsync(TimeSpan.FromHours(1));
        var put = await client.Kv.PutAsync("key", "1");
        await using var waiting = await client.Watch.StartAsync("quiet");
        await using var unread = await client.Watch.StartAsync("key", new WatchOptions { From = put.Revision });
        var batches = client
            .WithPrefix("k")
            .Watch.WatchAsync("ey", new WatchOptions { From = put.Revision })
            .GetAsyncEnumerator();
        var leaders = client.ObserveLeaderAsync("election").GetAsyncEnumerator();
        var renewals = client.Lease.KeepAliveAsync(lease.Value).GetAsyncEnumerator();
        (await batches.MoveNextAsync() && await leaders.MoveNextAsync() && await renewals.MoveNextAsync())
            .Should()
            .BeTrue();
        var observed = client
            .Election.ObserveAsync(new() { Name = ByteString.CopyFromUtf8("election") })
            .GetAsyncEnumerator();
        Task[] reads =
        [
            waiting.ReadAsync().AsTask(),
            batches.MoveNextAsync().AsTask(),
            leaders.MoveNextAsync().AsTask(),
            renewals.MoveNextAsync().AsTask(),
            observed.MoveNextAsync().AsTask(),
        ];

        client.Dispose();

        await AssertDisposedAsync([.. reads, unread.ReadAsync().AsTask(), unread.RequestProgressAsync()]);
    }

    [Fact]
    public async Task Locks_OfADisposedClient_AreLost_AndTheirWaitersEnd()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        await using var held = await client.LockAsync("lock", TimeSpan.FromHours(1));
        await using var session = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        var lease = await client.Lease.GrantAsync(TimeSpan.FromHours(1));
        Task[] waits =
        [
            session.LockAsync("lock"),
            client.Lock.LockAsync(new LockRequest { Name = ByteString.CopyFromUtf8("lock"), Lease = lease.Value }),
        ];
        await Until.TrueAsync(async () => (await client.Kv.GetRangeAsync(KeyRange.Prefix("lock/"))).Count == 3);

        client.Dispose();

        await AssertDisposedAsync(waits);
        (await session.Ended.WaitAsync(Timeouts.Usual)).Should().Be(SessionEnd.NotRenewed);
        await Until.TrueAsync(() => held.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task Calls_ThatWaitForALogIn_End()
    {
        TaskCompletionSource asked = new(TaskCreationOptions.RunContinuationsAsynchronously),
            disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var member = await ScriptedMember.StartAsync(service =>
            service.AddMethod(
                ScriptedMember.Authenticate,
                new global::Grpc.Core.UnaryServerMethod<AuthenticateRequest, AuthenticateResponse>(
                    async (_, _) =>
                    {
                        asked.SetResult();
                        await disposed.Task;
                        return new AuthenticateResponse { Token = "token" };
                    }
                )
            )
        );
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                User = "ada",
                Password = "secret",
            }
        );
        Task[] calls = [client.Kv.GetAsync("first"), client.Kv.GetAsync("second")];
        await asked.Task.WaitAsync(Timeouts.Usual);

        client.Dispose();
        disposed.SetResult();

        await AssertDisposedAsync(calls);
    }

    [Fact]
    public async Task CancelledWatch_ThrowsWithTheTokenOfItsCaller()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        using var stop = new CancellationTokenSource();
        await using var answers = client
            .Watch.Open(new WatchCreateRequest { Key = ByteString.CopyFromUtf8("key") })
            .ReadAllAsync(stop.Token)
            .GetAsyncEnumerator();
        await answers.MoveNextAsync();
        var next = answers.MoveNextAsync().AsTask();
        await stop.CancelAsync();
        (await Awaiting(() => next).Should().ThrowAsync<OperationCanceledException>())
            .Which.CancellationToken.Should()
            .Be(stop.Token);
    }

    private static async Task AssertDisposedAsync(Task[] tasks)
    {
        foreach (var (index, task) in tasks.Index())
            await Awaiting(() => task.WaitAsync(Timeouts.Usual))
                .Should()
                .ThrowExactlyAsync<ObjectDisposedException>($"task {index} must end");
    }
}
