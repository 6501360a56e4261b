using Google.Protobuf;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Events: how many, how late, and what watchers cost others.</summary>
internal static class WatchRows
{
    private static readonly KeySpace Hot = new() { Prefix = "hot/", Count = 100 };

    public static RowGroup All() =>
        new(
            "Watchers",
            Members: 1,
            ClusterLifetime.Run,
            [
                new Row("events to 1,000 watchers of one prefix on 100 streams", Unit.PerSecond, FanOutAsync)
                {
                    Targets = [Target.AtLeast(Aspect.Ratio, 2), Target.AtMost(Aspect.P99Ratio, 0.5)],
                    Note = "one client writes; percentiles from the write to the delivery",
                },
                new Row(
                    "put with 1,000 watchers that never read: 99th percentile against the same without them",
                    Unit.Times,
                    StuckAsync
                )
                {
                    // Held back for each of them, the events of the measured time alone would be a gigabyte.
                    Targets =
                    [
                        Target.AtMost(Aspect.Figure, 1.1, Bottleneck.SlowFew),
                        Target.AtMost(Aspect.Growth, 64, Bottleneck.HeldEvents),
                    ],
                    Note = "1,000 puts a second; the peak counts from when the watchers came, the growth of memory too",
                },
                new Row(
                    "watch beside ranges of 100 MB on one connection: 99th percentile of the delivery",
                    Unit.Milliseconds,
                    BesideLargeRangeAsync
                )
                {
                    Targets = [Target.AtMost(Aspect.Figure, 100)],
                    Note = "100 events a second",
                },
            ]
        )
        {
            Method = "One member without TLS. Each round has new servers.",
        };

    private static async Task<Measurement> FanOutAsync(RowRun run)
    {
        var (result, cpu) = await ClusterLoad.WatchAsync(
            run,
            Hot,
            watchers: 1000,
            streams: 100,
            writers: 1,
            rate: null
        );
        return ClusterLoad.Of(result.Events, result.Events.PerSecond, cpu, run) with { Failures = result.Missing };
    }

    private static async Task<Measurement> StuckAsync(RowRun run)
    {
        const double Rate = 1000;
        // The watchers' buffers are full by then, so what their coming costs is over.
        run = run with { Options = run.Options with { WarmUp = run.Options.FirstWarmUp } };
        Task<(LoadResult Result, double CpuMicros)> PutAsync() =>
            ClusterLoad.RunAsync(
                run,
                _ => new PutWorkload(Hot, ClusterLoad.Options),
                clients: 20,
                connections: 1,
                Rate
            );
        var (alone, _) = await PutAsync();
        var growth = new GrowthMeter(run.Cluster);
        using var stuck = await StuckWatchers.StartAsync(run.Cluster, Hot.Prefix, 1000);
        var (burdened, cpu) = await PutAsync();
        return ClusterLoad.Of(
            burdened,
            burdened.Latency.Micros(99) / Math.Max(1, alone.Latency.Micros(99)),
            cpu,
            run
        ) with
        {
            GrowthMegabytes = growth.Megabytes(),
        };
    }

    private static async Task<Measurement> BesideLargeRangeAsync(RowRun run)
    {
        await run.Cluster.FillAsync(
            new KeySpace
            {
                Prefix = "large/",
                Count = 100,
                ValueBytes = 1024 * 1024,
            }
        );
        using var shared = new Channels(run.Cluster, connections: 1, members: 1);
        using var writing = new Channels(run.Cluster, connections: 1, members: 1);
        using var ending = new CancellationTokenSource();
        var range = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8("large/"),
            RangeEnd = ByteString.CopyFromUtf8("large0"),
        };
        var reading = new LoadRun(
            new ListWorkload("list", range, ClusterLoad.Options),
            new LoadPlan
            {
                Channels = shared.All,
                Clients = 1,
                Duration = TimeSpan.FromHours(1),
            }
        ).RunAsync(ending.Token);
        var plan = new WatchPlan
        {
            Channels = shared.All,
            Watchers = 1,
            Streams = 1,
            Prefix = Hot.Prefix,
        };
        var result = await new WatchRun(
            plan,
            ClusterLoad.Plan(run, writing, 1, rate: 100),
            Hot,
            ClusterLoad.Options
        ).RunAsync(CancellationToken.None);
        await ending.CancelAsync();
        var ranges = await reading;
        return ClusterLoad.Of(result.Events, result.Events.Latency.Micros(99) / 1000, cpuMicros: null, run) with
        {
            Failures = result.Missing + ranges.Failures.Values.Sum(),
        };
    }
}
