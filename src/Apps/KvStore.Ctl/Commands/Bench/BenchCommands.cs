using KvStore.Client;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>`kvctl bench`: generates load on any endpoint of etcd's API.</summary>
internal static class BenchCommands
{
    private static readonly Option<string> _consistency = Flag.Text(
        "--consistency",
        "l",
        "linearizable (l) or serializable (s) reads",
        values: ["l", "s"]
    );

    public static Command Group { get; } =
        new("bench", "Measures the performance of a cluster under load")
        {
            Subcommands =
            {
                Load(
                    "put",
                    "Writes keys with values of one size",
                    () =>
                        [
                            .. BenchFlags.Keys(),
                            Flag.Boolean("--sequential-keys", "write the keys in order instead of at random"),
                        ],
                    (call, keys, options, _) =>
                        new PutWorkload(keys, options, call.Line.GetValue<bool>("--sequential-keys"))
                ),
                Load(
                    "range",
                    "Reads single keys that `bench put` wrote",
                    () => [.. BenchFlags.Keys(), _consistency],
                    (call, keys, options, _) => new RangeWorkload(keys, options, IsSerializable(call))
                ),
                Load(
                    "txn",
                    "Updates each key if it is unchanged since the last call, else reads it",
                    () => BenchFlags.Keys(),
                    (_, keys, options, plan) => new TxnWorkload(keys, plan, options)
                ),
                Load(
                    "mixed",
                    "Mixes reads of single keys with writes",
                    () => [.. BenchFlags.Keys(), Flag.Integer("--read-percent", "90", "percentage of reads")],
                    (call, keys, options, _) =>
                        new MixedWorkload(keys, options, (int)BenchFlags.Within(call, "read-percent", 0, 100))
                ),
                Load(
                    "list",
                    "Reads all keys with a prefix, a page of them, or only their number",
                    () =>
                        [
                            Flag.Text("--key-prefix", "", "prefix of the keys (empty: all keys)"),
                            _consistency,
                            Flag.Integer("--limit", "0", "maximum number of keys per answer (0: all)"),
                            Flag.Integer("--rev", "0", "read at this revision (0: the newest)"),
                            Flag.Boolean("--count-only", "read only the number of keys"),
                            Flag.Boolean("--stream", "use the RangeStream RPC"),
                        ],
                    List
                ),
                Load(
                    "lease-keepalive",
                    "Renews leases; each client has its own stream",
                    () =>
                        [
                            Flag.Integer("--leases", "1000", "number of leases"),
                            Flag.Duration("--ttl", "60s", "time to live of the leases"),
                        ],
                    (call, _, options, _) =>
                        new KeepAliveWorkload(
                            (int)BenchFlags.Within(call, "leases", 1, 10_000_000),
                            BenchFlags.Time(call, "ttl"),
                            options
                        )
                ),
                BenchWatchCommands.FanOut,
                BenchWatchCommands.Latency,
                BenchKubernetesCommand.Definition,
            },
        };

    private static CtlCommand Load(
        string name,
        string summary,
        Func<IEnumerable<Option>> flags,
        Func<Invocation, KeySpace, CallOptions, LoadPlan, IWorkload> workload
    ) =>
        new(name, summary)
        {
            Flags = () => [.. BenchFlags.Run(), .. flags()],
            HasTimeout = false,
            Run = call => RunAsync(call, call.Command.Options.Any(static flag => flag.Name == "--key-space"), workload),
        };

    private static async Task RunAsync(
        Invocation call,
        bool hasKeys,
        Func<Invocation, KeySpace, CallOptions, LoadPlan, IWorkload> workload
    )
    {
        BenchFlags.RefuseArguments(call);
        using var output = BenchOutput.Of(call);
        var keys = hasKeys ? BenchFlags.KeySpaceOf(call) : new KeySpace();
        var conns = (int)BenchFlags.Within(call, "conns", 1, 100_000);
        using var connections = await BenchConnections.OpenAsync(call, conns);
        var plan = PlanOf(call, connections.Channels);
        var run = new LoadRun(workload(call, keys, connections.Options, plan), plan);
        output.Show(await output.WhileAsync(run.Tally, run.RunAsync(call.Stopping)));
    }

    internal static LoadPlan PlanOf(Invocation call, IReadOnlyList<GrpcChannel> channels) =>
        new()
        {
            Channels = channels,
            Clients = (int)BenchFlags.Within(call, "clients", 1, 1_000_000),
            Duration = BenchFlags.Time(call, "duration"),
            WarmUp = BenchFlags.Time(call, "warm-up"),
            Total = BenchFlags.Within(call, "total", 0, long.MaxValue) is > 0 and var total ? total : null,
            RatePerSecond = BenchFlags.Rate(call),
            Seed = (ulong)call.Line.GetValue<long>("--seed"),
        };

    private static IWorkload List(Invocation call, KeySpace keys, CallOptions options, LoadPlan plan)
    {
        var range = KeyRange.Prefix(GoText.ToBytes(call.Line.GetRequiredValue<string>("--key-prefix")));
        var request = new RangeRequest
        {
            Key = range.Key,
            RangeEnd = range.End,
            Limit = BenchFlags.Within(call, "limit", 0, long.MaxValue),
            Revision = BenchFlags.Within(call, "rev", 0, long.MaxValue),
            CountOnly = call.Line.GetValue<bool>("--count-only"),
            Serializable = IsSerializable(call),
        };
        if (call.Line.GetValue<bool>("--stream"))
            return new RangeStreamWorkload(request, options);
        if (request.CountOnly)
            return new ListWorkload("count", request, options);
        return new ListWorkload(request.Limit > 0 ? "page" : "list", request, options);
    }

    private static bool IsSerializable(Invocation call) =>
        call.Line.GetRequiredValue<string>("--consistency") switch
        {
            "l" => false,
            "s" => true,
            var other => throw new CtlException(
                ExitCode.BadArguments,
                $"unknown consistency flag {GoText.Quote(other)}"
            ),
        };
}
