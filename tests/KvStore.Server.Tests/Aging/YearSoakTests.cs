using System.Diagnostics;
using KvStore.Primitives;

namespace KvStore.Server.Tests;

/// <summary>
/// Ages three members for KVSTORE_YEAR_MINUTES, over data of a steady size whose shape KVSTORE_SEED draws. In each
/// round, all <see cref="YearChores"/> run at once, and then the <see cref="AgeMeasures"/> are taken.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class YearSoakTests(ITestOutputHelper output)
{
    private const int RoundsMin = 3;

    private static readonly int _minutes = AgingCluster.Number("KVSTORE_YEAR_MINUTES", fallback: 0);
    private static readonly TimeSpan _round = TimeSpan.FromMinutes(Math.Min(_minutes / 6.0, 2));

    [Fact]
    public async Task WhateverIsNotData_AfterAYearOfWork_HasStayedFlat()
    {
        Assert.SkipWhen(_minutes == 0, "set KVSTORE_YEAR_MINUTES");
        var prng = new Prng(AgingCluster.Seed);
        var shape = DataShape.Draw(prng);
        output.WriteLine($"KVSTORE_SEED={AgingCluster.Seed}: {shape}");
        using var cluster = await AgingCluster.StartAsync(members: 3);
        await cluster.EnableAuthAsync();
        var writer = new ShapedWriter(shape, prng);
        for (var txn = 0; txn < shape.TxnsToFill; txn++)
            await AgingCluster.RetryAsync(() => writer.WriteAsync(cluster.Client));
        var chores = new YearChores(cluster).For(shape, writer);
        var measures = new AgeMeasures(cluster);

        try
        {
            await AgeAsync(cluster, chores, measures);
        }
        finally
        {
            output.WriteLine(string.Join<Chore>('\n', chores));
            output.WriteLine(string.Join('\n', measures.All));
            foreach (var ended in cluster.Processes.Members.Where(static member => member.Process.HasExited))
                output.WriteLine(
                    $"{ended.Name} has ended:\n{string.Join('\n', ended.Process.Errors.Split('\n').TakeLast(10))}"
                );
        }

        measures.FilesPerDataMost.Should().BeLessThanOrEqualTo(AgingCluster.FilesPerDataMax);
        measures.Grown.Should().BeEmpty();
        chores.Should().OnlyContain(static chore => chore.MostlySucceeds);
    }

    private async Task AgeAsync(AgingCluster cluster, Chore[] chores, AgeMeasures measures)
    {
        var clock = Stopwatch.StartNew();
        for (var round = 1; round <= RoundsMin || clock.Elapsed.TotalMinutes < _minutes; round++)
        {
            using var stop = new CancellationTokenSource(_round);
            await Task.WhenAll(chores.Select(chore => chore.RepeatAsync(stop.Token)));
            await cluster.SettleAsync();
            await measures.TakeAsync();
            var metrics = await cluster.MetricsAsync(cluster.Oldest);
            output.WriteLine(
                $"round {round}, {clock.Elapsed.TotalMinutes:0.0} min: "
                    + $"{metrics["etcd_snap_fsync_duration_seconds_count"]} flushes, "
                    + $"{metrics["kvstore_store_cleanings_total{result=\"done\"}"]} cleanings, "
                    + $"{metrics["etcd_server_leader_changes_seen_total"]} elections, "
                    + $"{cluster.Oldest.OwnMemoryBytes() >> 20} MiB of memory, "
                    + $"files at most {measures.FilesPerDataMost:0.00} times the data"
            );
        }
    }
}
