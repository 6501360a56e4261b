using KvStore.Grpc;
using KvStore.Load;

namespace KvStore.Ctl;

internal static class BenchWatchCommands
{
    private const string DefaultPrefix = "kvctl-bench-watch/";

    private static Flag<long> WatchersFlag => Flag.Integer("--watchers", "0", "total number of watchers");
    private static Flag<long> StreamsFlag =>
        Flag.Integer("--streams", "100", "number of streams that the watchers share");
    private static Flag<long> WatchConnsFlag =>
        Flag.Integer("--watch-conns", "10", "number of connections that the streams share");
    private static Flag<long> StuckFlag =>
        Flag.Integer("--stuck", "0", "number of additional watchers that never read their events");

    public static CtlCommand FanOut { get; } =
        new("watch", "Measures how many events reach watchers while clients write as fast as they can")
        {
            Example = "--watchers 1000",
            Flags = () => Flags(watchers: "1000", rate: "0"),
            Formats = Formats.SimpleAndJson,
            HasTimeout = false,
            Run = RunAsync,
        };

    public static CtlCommand Latency { get; } =
        new("watch-latency", "Measures how long events take to reach watchers at a fixed rate")
        {
            Example = "--rate 100",
            Flags = () => Flags(watchers: "100", rate: "100"),
            Formats = Formats.SimpleAndJson,
            HasTimeout = false,
            Run = RunAsync,
        };

    private static Flag[] Flags(string watchers, string rate) =>
        [
            .. BenchFlags.Run(rate),
            .. BenchFlags.Keys(DefaultPrefix),
            WatchersFlag with
            {
                Default = watchers,
            },
            StreamsFlag,
            WatchConnsFlag,
            StuckFlag,
        ];

    private static async Task RunAsync(Invocation call)
    {
        BenchFlags.RefuseArguments(call);
        using var output = BenchOutput.Of(call);
        var keys = BenchFlags.KeySpaceOf(call);
        if (keys.Prefix.Length == 0)
            throw CtlException.BadArguments("--key-prefix must not be empty, because all keys with it are watched");
        using var watching = await BenchConnections.OpenAsync(
            call,
            (int)BenchFlags.Within(call, WatchConnsFlag, 1, 100_000)
        );
        using var stuck = await BenchConnections.OpenAsync(call, watching.Channels.Count, WatchPlan.StuckOptions);
        using var writing = await BenchConnections.OpenAsync(
            call,
            (int)BenchFlags.Within(call, BenchFlags.ConnsFlag, 1, 100_000)
        );
        var watchers = (int)BenchFlags.Within(call, WatchersFlag, 1, 10_000_000);
        var plan = new WatchPlan
        {
            Channels = watching.Channels,
            Watchers = watchers,
            Streams = Math.Min(watchers, (int)BenchFlags.Within(call, StreamsFlag, 1, 1_000_000)),
            Prefix = keys.Prefix,
            StuckStreams = (int)BenchFlags.Within(call, StuckFlag, 0, 1_000_000),
            StuckChannels = stuck.Channels,
        };
        // The puts have no deadline, and a frozen member never answers the last ones.
        var finishTimeMax = LongTimes.Limit(GlobalFlags.CommandTimeout(call.Line));
        var writers = BenchCommands.PlanOf(call, writing.Channels) with { FinishTimeMax = finishTimeMax };
        var run = new WatchRun(plan, writers, keys, writing.Options);
        output.Show(await output.WhileAsync(run.Events, run.RunAsync(call.Stopping)));
    }
}
