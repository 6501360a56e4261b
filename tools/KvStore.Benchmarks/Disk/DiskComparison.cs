using System.Diagnostics;
using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// Measures puts where a modelled volume is the limit: the best rate and the bytes that it writes, and then the latency
/// at half of that rate. The sides take turns, each on fresh volumes.
/// </summary>
internal sealed class DiskComparison(DiskOptions options, VolumeModel volume)
{
    /// <summary>A cluster of Kubernetes usually has three API servers.</summary>
    private const int Connections = 3;

    /// <summary>
    /// These keep under 1 MiB in flight. With more, an earlier release may refuse writes when its disk is slow.
    /// </summary>
    private const int FillingClients = 4;

    /// <summary>A look at the members takes a second. These looks outlast a cleaner's pause and its flush.</summary>
    private const int SteadyLooksMin = 3;

    /// <summary>The exit code: 1 if a trial broke off.</summary>
    public async Task<int> RunAsync()
    {
        Console.WriteLine(options.Servers.Describe());
        Console.WriteLine(DiskReport.Legend(options));
        List<DiskTrial> trials = [];
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in options.Servers.Turns(round))
            {
                Console.WriteLine(Invariant($"\n{Lineup.NameOf(side)}, round {round + 1}:\n"));
                try
                {
                    trials.Add(await MeasureAsync(side));
                }
                catch (Exception failed) when (TrialFailure.Is(failed))
                {
                    Console.WriteLine(
                        $"- {Lineup.NameOf(side)} lost this round: {TrialFailure.LogAndDescribe(failed)}"
                    );
                }
            }
        }

        Console.WriteLine($"\n{DiskReport.Tables(trials)}");
        return trials.Count == options.Rounds * options.Servers.Sides.Count ? 0 : 1;
    }

    private async Task<DiskTrial> MeasureAsync(Side side)
    {
        var keys = new KeySpace
        {
            Prefix = "disk/",
            Count = options.StoreMegabytes * 1_000_000L / DiskOptions.ValueBytes,
            ValueBytes = DiskOptions.ValueBytes,
        };
        var program = options.Servers.ProgramOf(side);
        var flags = ServerProgram.Of(program).KubeadmFlags;
        using var cluster = await MeasuredCluster.StartAsync(program, options.Members, further: flags);
        cluster.PinFiles();
        var filling = await cluster.FillInBatchesAsync(keys, FillingClients);
        Console.WriteLine(Invariant($"- filled in {filling.TotalSeconds:N0} s"));
        await cluster.SettleAsync();

        var bodies = new PutBodies(keys) { IsScattered = true };
        using var generator = new OverloadGenerator(cluster, bodies, Connections, onEnded: static _ => { });
        var closedLoop = new StepPlan("best rate", options.Seconds) { Callers = options.Callers };
        var best = await StepAsync(cluster, generator, closedLoop);
        var rate = options.PerSecond ?? Math.Max(1, best.Puts.DonePerSecond / 2);
        var schedule = new StepPlan("fixed schedule", options.Seconds) { PerSecond = rate };
        return new DiskTrial(side, best, await StepAsync(cluster, generator, schedule));
    }

    /// <summary>A step begins and ends with a compacted store at rest, so it pays for all of its work.</summary>
    private async Task<DiskStep> StepAsync(MeasuredCluster cluster, OverloadGenerator generator, StepPlan plan)
    {
        using var channels = new Channels(cluster, connections: 1, members: 1);
        var atStart = cluster.WrittenBytes();
        var compactions = Compactions.Start(channels.All[0], generator, options.CompactionInterval);
        StepResult result;
        long atEnd;
        await using (compactions)
        {
            result = await generator.OfferAsync(plan);
            atEnd = cluster.WrittenBytes();
        }

        var resting = Stopwatch.StartNew();
        await generator.DrainAsync();
        await Compactions.FinishAsync(channels.All[0], generator);
        var fileBytes = await FileBytesAtRestAsync(cluster);
        var writes = new DiskWrites(
            Puts: result.Step.SinceDue.Count,
            plan.Seconds,
            LoadBytes: (atEnd - atStart) / options.Members,
            BacklogBytes: (cluster.WrittenBytes() - atEnd) / options.Members,
            volume
        );
        var step = new DiskStep(result, writes, Math.Max(0, compactions.Done - 1), resting.Elapsed)
        {
            FileBytesPerByte = fileBytes / options.Members / (options.StoreMegabytes * 1e6),
        };
        Console.WriteLine($"- {DiskReport.Summary(step)}; {compactions.Failures.Count} compactions failed");
        foreach (var shortfall in OverloadReport.Shortfalls(result))
            Console.WriteLine($"- {shortfall}");
        foreach (var error in OverloadReport.Errors(result).Concat(compactions.Failures))
            await Console.Error.WriteLineAsync(error);
        return step;
    }

    /// <summary>A cleaner pauses between its rounds, so a member rests only once its files stop shrinking.</summary>
    private static async Task<double> FileBytesAtRestAsync(MeasuredCluster cluster)
    {
        var bytes = double.MaxValue;
        for (var steadyLooks = 0; steadyLooks < SteadyLooksMin; )
        {
            await cluster.SettleAsync();
            var before = bytes;
            bytes = await FileBytesAsync(cluster);
            steadyLooks = bytes < before ? 0 : steadyLooks + 1;
        }

        return bytes;
    }

    /// <summary>The size of all members' stores on disk. In etcd, that is the size of the database.</summary>
    private static async Task<double> FileBytesAsync(MeasuredCluster cluster)
    {
        var own = await cluster.SumAsync(static line =>
            line.StartsWith("kvstore_store_files_size_in_bytes ", StringComparison.Ordinal)
        );
        return own > 0
            ? own
            : await cluster.SumAsync(static line =>
                line.StartsWith("etcd_mvcc_db_total_size_in_bytes ", StringComparison.Ordinal)
            );
    }
}

internal sealed record DiskTrial(Side Side, DiskStep Best, DiskStep Scheduled);

/// <param name="Result">What became of the puts.</param>
/// <param name="Writes">What the puts cost the volumes.</param>
/// <param name="Compactions">The compactions that began under the load, and succeeded.</param>
/// <param name="UntilRest">The time from the end of the load until the members were seen to rest.</param>
internal sealed record DiskStep(StepResult Result, DiskWrites Writes, int Compactions, TimeSpan UntilRest)
{
    public OverloadStep Puts => Result.Step;

    /// <summary>The size of the compacted store's files at rest, for each byte of its values.</summary>
    public double FileBytesPerByte { get; init; }
}
