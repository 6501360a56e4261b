using System.Globalization;
using KvStore.Grpc;
using KvStore.Load;

namespace KvStore.Ctl;

/// <summary>
/// `check`: puts a load on a cluster and checks its performance or memory. Deletes its keys afterwards.
/// </summary>
internal static class CheckCommands
{
    private const double Megabyte = 1024 * 1024;

    private static Flag<bool> AutoCompactFlag =>
        Flag.Boolean("--auto-compact", "Compact storage with last revision after test is finished.");
    private static Flag<bool> AutoDefragFlag =>
        Flag.Boolean("--auto-defrag", "Defragment storage after test is finished.");
    private static Flag<string> LoadFlag => Flag.Text("--load", "s", "", values: ["s", "m", "l", "xl"]);
    private static Flag<string> PrefixFlag => Flag.Text("--prefix", "", "");

    public static CommandGroup Group { get; } =
        new("check", "commands for checking properties of the etcd cluster")
        {
            new CtlCommand(
                "datascale",
                "Check the memory usage of holding data for different workloads on a given server endpoint.",
                "[options]"
            )
            {
                Flags = () =>
                    Flags(
                        "The datascale check's workload model. Accepted workloads: s(small), m(medium), l(large), xl(xLarge)",
                        "/etcdctl-check-datascale/",
                        "datascale"
                    ),
                Formats = Formats.Ignored,
                Run = call =>
                    DatascaleAsync(call, DatascaleLoad.Named(call.Value(LoadFlag)) ?? throw UnknownLoad(call)),
            },
            new CtlCommand("perf", "Check the performance of the etcd cluster", "[options]")
            {
                Flags = () =>
                    Flags(
                        "The performance check's workload model. Accepted workloads: s(small), m(medium), l(large), xl(xLarge)",
                        "/etcdctl-check-perf/",
                        "performance"
                    ),
                Formats = Formats.Ignored,
                Run = call => PerfAsync(call, PerfLoad.Named(call.Value(LoadFlag)) ?? throw UnknownLoad(call)),
            },
        };

    internal static async Task PerfAsync(Invocation call, PerfLoad load)
    {
        const int KeyBytes = 256;
        const int ValueBytes = 1024;
        var keys = new CheckKeys(GoText.ToBytes(call.Value(PrefixFlag)), KeyBytes, ValueBytes);
        using var cluster = new CheckedCluster(call, load.Clients);
        await cluster.MustBeEmptyAsync(keys, $"'kvctl del --prefix {call.Value(PrefixFlag)}'");
        var puts = new CheckPuts(cluster.Clients, keys);
        var run = new LoadRun(
            puts,
            puts.Plan(call.Environment.Time) with
            {
                RatePerSecond = load.PutsPerSecond,
                Pace = Pace.SharedTurns,
                Duration = load.Duration,
            }
        );
        var expected = (long)(load.PutsPerSecond * load.Duration.TotalSeconds);
        LoadResult found;
        try
        {
            found = await call.Progress.WhileAsync(run.RunAsync(call.Stopping), () =>
                ProgressLine.Bar(run.Tally.Total, expected)
            );
            call.Stopping.ThrowIfCancellationRequested();
        }
        finally
        {
            await CleanUpAsync(call, cluster, keys);
        }

        if (call.Value(AutoDefragFlag))
            await cluster.DefragmentAsync();
        var (lines, passed) = PerfVerdict.Of(found, load.PutsPerSecond);
        call.Output.Write(string.Concat(lines.Select(line => line + "\n")));
        if (!passed)
            throw CtlException.Failure("");
    }

    internal static async Task DatascaleAsync(Invocation call, DatascaleLoad load)
    {
        var keys = new CheckKeys(
            GoText.ToBytes(call.Value(PrefixFlag)),
            DatascaleLoad.PairBytes / 2,
            DatascaleLoad.PairBytes / 2
        );
        using var cluster = new CheckedCluster(call, load.Clients);
        await cluster.MustBeEmptyAsync(keys, $"kvctl del --prefix {call.Value(PrefixFlag)}");
        var before = await MemoryAsync(call, cluster, "before");
        call.Output.Write(
            string.Create(
                CultureInfo.InvariantCulture,
                $"Start data scale check for work load [{load.Pairs} key-value pairs, {DatascaleLoad.PairBytes} bytes per key-value, {load.Clients} concurrent clients].\n"
            )
        );
        var puts = new CheckPuts(cluster.Clients, keys);
        var run = new LoadRun(puts, puts.Plan(call.Environment.Time) with { Total = load.Pairs });
        LoadResult found;
        double after;
        try
        {
            found = await call.Progress.WhileAsync(run.RunAsync(call.Stopping), () =>
                ProgressLine.Bar(run.Tally.Total, load.Pairs)
            );
            call.Stopping.ThrowIfCancellationRequested();
            after = await MemoryAsync(call, cluster, "after");
        }
        finally
        {
            await CleanUpAsync(call, cluster, keys);
        }

        if (call.Value(AutoDefragFlag))
            await cluster.DefragmentAsync();
        if (found.Failures.Count > 0)
        {
            call.Output.Write(string.Concat(PerfVerdict.ErrorsOf(found).Select(line => line + "\n")));
            throw CtlException.Failure("");
        }

        call.Output.Write(
            string.Create(
                CultureInfo.InvariantCulture,
                $"PASS: Approximate system memory used : {(after - before) / Megabyte:F2} MB.\n"
            )
        );
    }

    private static async Task<double> MemoryAsync(Invocation call, CheckedCluster cluster, string when)
    {
        if (await cluster.ResidentBytesAsync() is > 0 and var bytes)
            return bytes;
        call.Output.Write($"FAIL: Could not read process_resident_memory_bytes {when} the put operations.\n");
        throw CtlException.Failure("");
    }

    /// <summary>
    /// Deletes the keys, also after a failed run. A failure to delete them is reported, but does not change the result.
    /// </summary>
    private static async Task CleanUpAsync(Invocation call, CheckedCluster cluster, CheckKeys keys)
    {
        try
        {
            var revision = await cluster.DeleteAsync(keys);
            if (call.Value(AutoCompactFlag) && !call.Stopping.IsCancellationRequested)
                await cluster.CompactAsync(revision);
        }
        catch (GrpcException failed)
        {
            call.Output.Write($"FAIL: Cleanup failed during key deletion: ERROR({ErrorText.Of(failed)})\n");
        }
    }

    private static Flag[] Flags(string loads, string prefix, string check) =>
        [
            AutoCompactFlag,
            AutoDefragFlag,
            LoadFlag with
            {
                Description = loads,
            },
            PrefixFlag with
            {
                Default = prefix,
                Description = $"The prefix for writing the {check} check's keys.",
            },
        ];

    private static CtlException UnknownLoad(Invocation call) =>
        new(ExitCode.BadFeature, $"unknown load option {call.Value(LoadFlag)}");
}
