using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Three members over mutual TLS under load, killed with -9 and stopped with SIGTERM in turn: nothing acknowledged is
/// lost, all members end equal, and writes pause no longer than an election. KVSTORE_KILLS sets the number of kills (20
/// in the acceptance run).
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class KillLoopTests(ITestOutputHelper output)
{
    private const int Writers = 20;
    private const int PutsPerSecond = 400;

    /// <summary>
    /// How many puts to wait for after each kill or stop of a member (about a quarter of a second), so that the next
    /// one hits a working cluster.
    /// </summary>
    private const int PutsBetween = 100;

    private static readonly TimeSpan _gapOfKilledLeader = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _gapOfStoppedLeader = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task KilledInTurnUnderLoad_NothingAcknowledgedIsLost()
    {
        var kills = int.Parse(Environment.GetEnvironmentVariable("KVSTORE_KILLS") ?? "4", CultureInfo.InvariantCulture);
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        using var channel = cluster.Connect(cluster.Members);
        using var load = new PutLoad(channel, Writers, PutsPerSecond);
        load.Start();
        await load.UntilAcknowledgedAsync(PutsBetween, Timeouts.Shorter);

        for (var i = 0; i < kills; i++)
        {
            // Every second victim is the leader, so that the test always includes elections.
            var victim = i % 2 == 0 ? await cluster.LeaderAsync() : cluster.Members[i / 2 % 3];
            load.TakeLongestGap();
            await victim.KillAsync();
            await load.UntilAcknowledgedAsync(PutsBetween, Timeouts.Shorter);
            var gap = load.TakeLongestGap();
            output.WriteLine($"kill {i + 1}: {victim.Name}, longest gap {gap.TotalMilliseconds:f0} ms");
            gap.Should()
                .BeLessThanOrEqualTo(
                    _gapOfKilledLeader,
                    $"after killing {victim.Name}: no put was acknowledged for {gap}"
                );
            victim.Start();
            await victim.UntilReadyAsync();
            await load.UntilAcknowledgedAsync(PutsBetween, Timeouts.Shorter);
        }

        await load.StopAsync();
        output.WriteLine($"{load.Acknowledged.Count} acknowledged, {load.Failures} with unknown outcome");
        await cluster.AssertHoldsAsync(load.Acknowledged);
    }

    [Fact]
    public async Task LeaderStoppedBySigterm_HandsOverWithinASecondAndEndsWithinTwo()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        using var channel = cluster.Connect(cluster.Members);
        using var load = new PutLoad(channel, Writers, PutsPerSecond);
        load.Start();
        for (var i = 0; i < 3; i++)
        {
            await load.UntilAcknowledgedAsync(PutsBetween, Timeouts.Shorter);
            var leader = await cluster.LeaderAsync();
            load.TakeLongestGap();
            leader.Process.Signal(ChildProcess.SignalTerminate);
            await leader.Process.WaitForExitAsync(TimeSpan.FromSeconds(2));
            leader.Process.ExitCode.Should().Be(0);
            await load.UntilAcknowledgedAsync(PutsBetween, Timeouts.Shorter);
            var gap = load.TakeLongestGap();
            output.WriteLine($"stop {i + 1}: {leader.Name}, longest gap {gap.TotalMilliseconds:f0} ms");
            gap.Should()
                .BeLessThanOrEqualTo(
                    _gapOfStoppedLeader,
                    $"after stopping {leader.Name}: no put was acknowledged for {gap}"
                );
            leader.Start();
            await leader.UntilReadyAsync();
        }

        await load.StopAsync();
        await cluster.AssertHoldsAsync(load.Acknowledged);
    }
}
