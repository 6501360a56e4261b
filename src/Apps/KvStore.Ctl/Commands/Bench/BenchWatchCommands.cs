using KvStore.Grpc;
using KvStore.Load;

namespace KvStore.Ctl;

internal static class BenchWatchCommands
{
    private const string DefaultPrefix = "kvctl-bench-watch/";

    public static Command FanOut { get; } =
        Definition(
            "watch",
            "Measures how many events reach watchers while clients write as fast as they can",
            watchers: 1000,
            streams: 100,
            rate: "0"
        );

    public static Command Latency { get; } =
        Definition(
            "watch-latency",
            "Measures how long events take to reach watchers at a fixed rate",
            watchers: 100,
            streams: 100,
            rate: "100"
        );

    private static CtlCommand Definition(string name, string summary, int watchers, int streams, string rate) =>
        new(name, summary)
        {
            Flags = () =>
                [
                    .. BenchFlags.Run(rate),
                    .. BenchFlags.Keys(DefaultPrefix),
                    Flag.Integer("--watchers", Text(watchers), "total number of watchers"),
                    Flag.Integer("--streams", Text(streams), "number of streams that the watchers share"),
                    Flag.Integer("--watch-conns", "10", "number of connections that the streams share"),
                    Flag.Integer("--stuck", "0", "number of additional watchers that never read their events"),
                ],
            HasTimeout = false,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        BenchFlags.RefuseArguments(call);
        using var output = BenchOutput.Of(call);
        var keys = BenchFlags.KeySpaceOf(call);
        if (keys.Prefix.Length == 0)
            throw new CtlException(
                ExitCode.BadArguments,
                "--key-prefix must not be empty, because all keys with it are watched"
            );
        using var watching = await BenchConnections.OpenAsync(
            call,
            (int)BenchFlags.Within(call, "watch-conns", 1, 100_000)
        );
        using var stuck = await BenchConnections.OpenAsync(call, watching.Channels.Count, WatchPlan.StuckOptions);
        using var writing = await BenchConnections.OpenAsync(call, (int)BenchFlags.Within(call, "conns", 1, 100_000));
        var watchers = (int)BenchFlags.Within(call, "watchers", 1, 10_000_000);
        var plan = new WatchPlan
        {
            Channels = watching.Channels,
            Watchers = watchers,
            Streams = Math.Min(watchers, (int)BenchFlags.Within(call, "streams", 1, 1_000_000)),
            Prefix = keys.Prefix,
            StuckStreams = (int)BenchFlags.Within(call, "stuck", 0, 1_000_000),
            StuckChannels = stuck.Channels,
        };
        // The puts have no deadline, and a frozen member never answers the last ones.
        var finishTimeMax = LongTimes.Limit(GlobalFlags.CommandTimeout(call.Line));
        var writers = BenchCommands.PlanOf(call, writing.Channels) with { FinishTimeMax = finishTimeMax };
        var run = new WatchRun(plan, writers, keys, writing.Options);
        output.Show(await output.WhileAsync(run.Events, run.RunAsync(call.Stopping)));
    }

    private static string Text(int number) => number.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
