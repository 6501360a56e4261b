using KvStore.Load;
using KvStore.Protocol.Tops;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// What `kvctl top` costs: a member that records its calls beside one that does not. They take many short turns,
/// because the machine's speed changes by more than the difference between them.
/// </summary>
internal sealed class TopRun(BenchmarkOptions options)
{
    private const int TurnsInRound = 5;
    private const int Reports = 10;

    private static readonly KeySpace Keys = new();

    public async Task<int> RunAsync()
    {
        Console.WriteLine(
            Invariant($"Medians of {options.Rounds * TurnsInRound} turns each; 1,000 clients on 100 connections.\n")
        );
        Console.WriteLine(
            "| Load | calls/s, off | on | on / off | processor µs a call, off | on | on / off | processor ms a report |\n|---|--:|--:|--:|--:|--:|--:|--:|"
        );
        await CompareAsync("put 256 B", new PutWorkload(Keys, ClusterLoad.Options));
        await CompareAsync("range of one key", new RangeWorkload(Keys, ClusterLoad.Options, isSerializable: false));
        return 0;
    }

    private async Task CompareAsync(string name, IWorkload workload)
    {
        using var off = await MeasuredCluster.StartAsync(
            options.ServerPath,
            members: 1,
            further: ["--top-buffer-bytes=0"]
        );
        using var on = await MeasuredCluster.StartAsync(options.ServerPath, members: 1);
        using Channels toOff = new(off, connections: 100, members: 1),
            toOn = new(on, connections: 100, members: 1);
        (MeasuredCluster Cluster, Channels Channels, List<(double Rate, double Micros)> Turns)[] sides =
        [
            (off, toOff, []),
            (on, toOn, []),
        ];
        foreach (var (cluster, channels, _) in sides)
        {
            await cluster.FillInBatchesAsync(Keys);
            await TurnAsync(cluster, channels, workload, options.WarmUp);
        }

        // Off, on, on, off: neither side is always the first.
        for (var turn = 0; turn < 2 * options.Rounds * TurnsInRound; turn++)
        {
            var (cluster, channels, turns) = sides[(turn + 1) / 2 % 2];
            turns.Add(await TurnAsync(cluster, channels, workload, options.WarmUp / 10));
        }

        var rates = Array.ConvertAll(sides, static side => Median.Of(side.Turns.ConvertAll(static turn => turn.Rate)));
        var micros = Array.ConvertAll(sides, static side =>
            Median.Of(side.Turns.ConvertAll(static turn => turn.Micros))
        );
        var report = await ReportMillisAsync(on, toOn);
        Console.WriteLine(
            Invariant(
                $"| {name} | {rates[0]:N0} | {rates[1]:N0} | {rates[1] / rates[0]:0.000} | {micros[0]:0.00} | {micros[1]:0.00} | {micros[1] / micros[0]:0.000} | {report:0} |"
            )
        );
    }

    private async Task<(double Rate, double Micros)> TurnAsync(
        MeasuredCluster cluster,
        Channels channels,
        IWorkload workload,
        TimeSpan warmUp
    )
    {
        var meter = new CpuMeter(cluster);
        var plan = new LoadPlan
        {
            Channels = channels.All,
            Clients = 1000,
            WarmUp = warmUp,
            Duration = options.Duration * 0.3,
            FinishesCalls = true,
            OnMeasuring = meter.Note,
        };
        var result = await new LoadRun(workload, plan).RunAsync(CancellationToken.None);
        return result.Failures.Count == 0
            ? (result.PerSecond, meter.MicrosFor(result.Done))
            : throw new InvalidOperationException($"calls failed: {string.Join("; ", result.Failures.Keys)}");
    }

    /// <summary>An expensive report: the whole buffer, and a row for each of the 10,000 keys.</summary>
    private static async Task<double> ReportMillisAsync(MeasuredCluster cluster, Channels channels)
    {
        var request = new TopRequest
        {
            Delimiter = Google.Protobuf.ByteString.CopyFromUtf8("/"),
            Depth = 1,
            WindowSeconds = 300,
        };
        await cluster.SettleAsync();
        var before = cluster.CpuTime();
        for (var report = 0; report < Reports; report++)
            await channels.All[0].UnaryAsync("/kvstore.top.Top/Report", request, TopResponse.Parser);
        return (cluster.CpuTime() - before).TotalMilliseconds / Reports;
    }
}
