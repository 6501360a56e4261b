using System.Diagnostics;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests a client with default settings while one of three members is frozen by SIGSTOP.</summary>
[Trait("Machine", "quiet")]
[Trait("Tier", "e2e")]
public sealed class FrozenMemberTests(ITestOutputHelper output)
{
    /// <summary>
    /// The leader is frozen, which is the worst case. With six waiting locks and twelve reads, some of the calls are
    /// sure to go to the frozen member.
    /// </summary>
    [Theory]
    [InlineData(Members.Ours)]
    [InlineData(Members.Etcd)]
    public async Task ReadsAndWaitingLocks_GoOnWithinFiveSeconds(string which)
    {
        using var cluster = await ProcessCluster.StartAsync(Members.Three(which));
        using var client = new KvClient(cluster.Endpoints);
        await using var holder = await client.OpenSessionAsync(TimeSpan.FromMinutes(5));
        await using var waiter = await client.OpenSessionAsync(TimeSpan.FromMinutes(5));
        var held = await Task.WhenAll(Enumerable.Range(0, 6).Select(i => holder.LockAsync($"door/{i}")));
        var waiting = Enumerable.Range(0, 6).Select(i => waiter.LockAsync($"door/{i}")).ToList();
        await Until.TrueAsync(async () => await client.Kv.CountAsync(KeyRange.Prefix("door/")) == 12);
        var leader = await cluster.LeaderAsync();

        leader.Process.Signal(ChildProcess.SignalStop);
        var clock = Stopwatch.StartNew();
        var reads = Enumerable.Range(0, 12).Select(_ => client.Kv.GetAsync("key")).ToList();
        await Task.WhenAll([.. held.Select(static each => each.DisposeAsync().AsTask()), .. reads, .. waiting])
            .WaitAsync(Timeouts.Usual);

        output.WriteLine($"went on after {clock.Elapsed}");
        clock.Elapsed.Should().BeLessThan(TimeSpan.FromSeconds(5));
    }
}
