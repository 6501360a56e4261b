using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests <c>TryLockAsync</c> of a prefixed client, on KvStore and etcd.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class TimedLockTests(Members members)
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);
    private static readonly KeyRange _queue = KeyRange.Prefix("lock/");

    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task FreeLock_IsTakenWithAnyTimeout_AndEndsWithItsLease(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        foreach (
            var timeout in new[] { TimeSpan.Zero, TimeSpan.FromTicks(1), Timeout.InfiniteTimeSpan, TimeSpan.MaxValue }
        )
        {
            var held = await client.TryLockAsync("lock", timeout, _hour);
            (await client.Kv.Transaction().If(held!.IsHeld).CommitAsync()).Succeeded.Should().BeTrue();
            var entry = await client.Kv.GetAsync(held.Key);
            entry!.CreateRevision.Should().Be(held.Fence);

            await held.DisposeAsync();
            held.Lost.IsCancellationRequested.Should().BeTrue();
            await Until.TrueAsync(async () => await client.Lease.TimeToLiveAsync(entry.Lease) is null);
        }
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task TakenLock_GivesNull_AndLeavesNoKeyAndNoLease(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        await using var holder = await client.LockAsync("lock", _hour);
        await using var entries = await client.Watch.StartAsync(_queue, new WatchOptions { IgnoresDeletes = true });

        (await client.TryLockAsync("lock")).Should().BeNull();
        (await client.TryLockAsync("lock", TimeSpan.FromMilliseconds(300), _hour)).Should().BeNull();

        var lease = (await entries.ReadAsync(Limits.Patient())).Events[0].Entry.Lease;
        await Until.TrueAsync(async () => await client.Kv.CountAsync(_queue) == 1);
        (await client.Lease.TimeToLiveAsync(lease)).Should().BeNull();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Wait_EndsWithTheLock_OrWithItsCancellation(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        var holder = await client.LockAsync("lock", _hour);
        using var cancellation = new CancellationTokenSource();
        var patient = client.TryLockAsync("lock", _hour, _hour);
        var cancelled = client.TryLockAsync("lock", _hour, _hour, cancellation.Token);
        // Waits for four puts of lock keys, after which both TryLockAsync calls are waiting. Each call puts a key
        // twice: first for an attempt without waiting, and then to wait.
        await client
            .Watch.WatchAsync(
                _queue,
                new WatchOptions { From = holder.Fence.Next, IgnoresDeletes = true },
                Limits.Patient()
            )
            .SelectMany(static batch => batch.Events)
            .ElementAtAsync(3);

        await cancellation.CancelAsync();
        (await Awaiting(() => cancelled).Should().ThrowAsync<OperationCanceledException>())
            .Which.CancellationToken.Should()
            .Be(cancellation.Token);
        patient.IsCompleted.Should().BeFalse();
        await holder.DisposeAsync();
        await using var held = await patient.WaitAsync(Timeouts.Usual);
        held!.Fence.Value.Should().BeGreaterThan(holder.Fence.Value);
    }
}
