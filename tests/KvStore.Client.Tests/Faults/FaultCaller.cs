using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client.Tests;

/// <summary>
/// A simulated user of the client in <see cref="FaultyLinkTests"/>. Each method performs one operation, such as a write
/// or a lock, and records the results in <c>FaultModel</c> for the final check.
/// </summary>
internal sealed class FaultCaller(KvClient client, FaultModel model, string name, int seed)
{
    public const string Data = "data/";
    public const string Queues = "queue/";

    private readonly Random _random = new(seed);
    private Revision _acknowledged = new(1);
    private string? _stored;
    private int _keys;

    /// <summary>
    /// Repeats an operation every 100 to 150 ms until <c>stop</c> is cancelled. The loop continues after an operation
    /// that is cancelled or meets an outage.
    /// </summary>
    public async Task RunAsync(Func<FaultCaller, Task> step, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100 + _random.Next(50)));
        while (!stop.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None))
        {
            try
            {
                await step(this);
            }
            catch (Exception failed)
                when (failed
                        is OperationCanceledException
                            or GrpcException { Code: StatusCode.Unavailable or StatusCode.DeadlineExceeded }
                )
            {
                model.Count("interrupted");
            }
        }
    }

    public async Task WriteAsync()
    {
        using var impatience = RandomTimeout();
        var key = $"{Data}{name}/{_keys++}";
        var token = impatience.Token;
        var kind = _random.Next(6);
        if (kind == 0 && _stored is { } old)
        {
            _stored = null;
            await model.WriteAsync(new(WatchEventKind.Delete, old), async () =>
                (await client.Kv.DeleteAsync(old, cancellationToken: token)).Revision
            );
            return;
        }

        var written = await model.WriteAsync(new(WatchEventKind.Put, key), async () => kind switch
            {
                1 => (
                    await client.Kv.Transaction().Then(Operation.Put(key, "1"), Operation.Get(key)).CommitAsync(token)
                ).Revision,
                2 => (
                    await client.Kv.PutAsync(key, "refused", new PutOptions { Lease = new LeaseId(1) }, token)
                ).Revision,
                3 => (await client.Kv.PutAsync(key, new byte[20_000], cancellationToken: token)).Revision,
                _ => (await client.Kv.PutAsync(key, "1", cancellationToken: token)).Revision,
            });
        if (written is not { } revision)
            return;
        _acknowledged = revision;
        _stored = key;
        await ReadAsync(key, revision);
    }

    public async Task LeaseAsync()
    {
        using var impatience = RandomTimeout();
        var lease = await client.Lease.GrantAsync(TimeSpan.FromMinutes(10), impatience.Token);
        try
        {
            (await client.Lease.KeepAliveOnceAsync(lease.Value)).TTL.Should().Be(600);
            (await client.Lease.KeepAliveAsync(lease.Value).FirstAsync()).TTL.Should().Be(600);
            (await client.Lease.TimeToLiveAsync(lease)).Should().NotBeNull();
            (await client.Cluster.ListAsync(new MemberListRequest())).Members.Should().HaveCount(3);
            await client.Maintenance.StatusAsync();
            model.Count("leases");
        }
        finally
        {
            await client.Lease.RevokeAsync(lease);
        }
    }

    /// <summary>
    /// Acquires and releases a lock. The session lives as long as the test, so a lock key that the client failed to
    /// delete would block the other callers forever.
    /// </summary>
    public async Task LockAsync(Session session)
    {
        using var impatience = RandomTimeout();
        await using var held = _random.Next(4) switch
        {
            0 => await session.TryLockAsync(Queues + "lock", impatience.Token),
            1 => await client.LockAsync(Queues + "lock", TimeSpan.FromSeconds(30), impatience.Token),
            _ => await session.LockAsync(Queues + "lock", impatience.Token),
        };
        if (held is not null)
            await HoldAsync("locks", held.Fence, held.IsHeld, held.Lost);
    }

    public async Task LeadAsync(Session session)
    {
        using var impatience = RandomTimeout();
        var first = $"{name}/{_keys++}";
        var second = $"{name}/{_keys++}";
        await using var leadership = await session.CampaignAsync(Queues + "election", first, impatience.Token);
        (await client.LeaderAsync(Queues + "election"))!.Value.ToString().Should().Be(first);
        await leadership.ProclaimAsync(second);
        await HoldAsync("leaderships", leadership.Fence, leadership.IsHeld, leadership.Lost);
        (await client.ObserveLeaderAsync(Queues + "election").FirstAsync())!.Value.ToString().Should().Be(second);
    }

    /// <summary>
    /// Watches for up to a second, from the current or an earlier revision, and requests a progress notification.
    /// </summary>
    public async Task WatchAsync()
    {
        var from = _random.Next(2) == 0 ? Revision.Zero : _acknowledged;
        await using var watch = await client.Watch.StartAsync(
            KeyRange.Prefix(Data),
            new WatchOptions { From = from },
            Limits.Patient()
        );
        var record = model.OnWatching(from == Revision.Zero ? watch.ConfirmedAt.Next : from);
        using var end = new CancellationTokenSource(_random.Next(1000));
        await watch.RequestProgressAsync();
        _acknowledged = watch.ConfirmedAt;
        while (true)
        {
            var batch = await watch.ReadAsync(end.Token);
            record.Add(batch);
            model.Count(batch.IsProgress ? "progress" : "batches");
        }
    }

    private async Task ReadAsync(string key, Revision written)
    {
        var entry = _random.Next(4) switch
        {
            0 => await client.Kv.GetAsync(key),
            1 => await client.Kv.ReadAllAsync(key).SingleAsync(),
            2 => (await client.Kv.Transaction().Then(Operation.Get(key)).CommitAsync()).Results[0].Entry,
            _ => (await client.Kv.GetRangeAsync(key)).Entries.Single(),
        };
        entry!.ModRevision.Should().Be(written);
        model.Count("reads");
    }

    private async Task HoldAsync(string what, Revision fence, Condition isHeld, CancellationToken lost)
    {
        model.OnAcquired(what, fence, lost);
        try
        {
            for (var checks = _random.Next(1, 4); checks > 0; checks--)
            {
                var outcome = await client
                    .Kv.Transaction()
                    .If(isHeld)
                    .Then(Operation.Get("any"))
                    .CommitAsync(CancellationToken.None);
                (outcome.Succeeded || lost.IsCancellationRequested)
                    .Should()
                    .BeTrue($"the holder with the fence {fence} was not told of a loss");
            }
        }
        finally
        {
            model.OnReleasing(what, fence);
        }
    }

    /// <summary>
    /// Returns a timeout of a few milliseconds for a fifth of the operations, to cancel them while their first request
    /// is in flight. The other operations get a timeout that outlasts any injected fault.
    /// </summary>
    private CancellationTokenSource RandomTimeout() => new(_random.Next(5) == 0 ? _random.Next(1, 6) : 5_000);
}
