using KvStore.Client;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>`kvctl bench`: generates load on any endpoint of etcd's API.</summary>
internal static class BenchCommands
{
    private static Flag<bool> SequentialKeysFlag =>
        Flag.Boolean("--sequential-keys", "write the keys in order instead of at random");
    private static Flag<long> ReadPercentFlag => Flag.Integer("--read-percent", "90", "percentage of reads");
    private static Flag<string> KeyPrefixFlag => Flag.Text("--key-prefix", "", "prefix of the keys (empty: all keys)");
    private static Flag<long> LimitFlag => Flag.Integer("--limit", "0", "maximum number of keys per answer (0: all)");
    private static Flag<long> RevFlag => Flag.Integer("--rev", "0", "read at this revision (0: the newest)");
    private static Flag<bool> CountOnlyFlag => Flag.Boolean("--count-only", "read only the number of keys");
    private static Flag<bool> StreamFlag => Flag.Boolean("--stream", "use the RangeStream RPC");
    private static Flag<long> LeasesFlag => Flag.Integer("--leases", "1000", "number of leases");
    private static Flag<TimeSpan> TtlFlag => Flag.Duration("--ttl", "60s", "time to live of the leases");

    private static Flag ConsistencyFlag =>
        Consistency.Flag with
        {
            Description = "linearizable (l) or serializable (s) reads",
        };

    public static CommandGroup Group { get; } =
        new("bench", "Measures the performance of a cluster under load")
        {
            Load(
                "put",
                "Writes keys with values of one size",
                "--clients 100 --total 100000",
                Effect.ChangesData,
                () => [.. BenchFlags.Keys(), SequentialKeysFlag],
                (call, keys, options, _) => new PutWorkload(keys, options, call.Value(SequentialKeysFlag))
            ),
            Load(
                "range",
                "Reads single keys that `bench put` wrote",
                "--consistency s",
                Effect.ReadsMuch,
                () => [.. BenchFlags.Keys(), ConsistencyFlag],
                (call, keys, options, _) => new RangeWorkload(keys, options, IsSerializable(call))
            ),
            Load(
                "txn",
                "Updates each key if it is unchanged since the last call, else reads it",
                "--clients 100",
                Effect.ChangesData,
                () => BenchFlags.Keys(),
                (_, keys, options, plan) => new TxnWorkload(keys, plan, options)
            ),
            Load(
                "mixed",
                "Mixes reads of single keys with writes",
                "--read-percent 90",
                Effect.ChangesData,
                () => [.. BenchFlags.Keys(), ReadPercentFlag],
                (call, keys, options, _) =>
                    new MixedWorkload(keys, options, (int)BenchFlags.Within(call, ReadPercentFlag, 0, 100))
            ),
            Load(
                "list",
                "Reads all keys with a prefix, a page of them, or only their number",
                "--limit 500",
                Effect.Reads,
                () => [KeyPrefixFlag, ConsistencyFlag, LimitFlag, RevFlag, CountOnlyFlag, StreamFlag],
                List
            ),
            Load(
                "lease-keepalive",
                "Renews leases; each client has its own stream",
                "--leases 1000",
                Effect.ChangesData,
                () => [LeasesFlag, TtlFlag],
                (call, _, options, _) =>
                    new KeepAliveWorkload(
                        (int)BenchFlags.Within(call, LeasesFlag, 1, 10_000_000),
                        BenchFlags.Time(call, TtlFlag),
                        options
                    )
            ),
            BenchWatchCommands.FanOut,
            BenchWatchCommands.Latency,
            BenchKubernetesCommand.Definition,
        };

    private static CtlCommand Load(
        string name,
        string summary,
        string example,
        Effect effect,
        Func<IEnumerable<Flag>> flags,
        Func<Invocation, KeySpace, CallOptions, LoadPlan, IWorkload> workload
    ) =>
        new(name, summary)
        {
            Example = example,
            Flags = () => [.. BenchFlags.Run(), .. flags()],
            Effect = effect,
            Formats = Formats.SimpleAndJson,
            HasTimeout = false,
            Run = call => RunAsync(call, workload),
        };

    private static async Task RunAsync(
        Invocation call,
        Func<Invocation, KeySpace, CallOptions, LoadPlan, IWorkload> workload
    )
    {
        BenchFlags.RefuseArguments(call);
        using var output = BenchOutput.Of(call);
        var keys = call.Line.Accepts(BenchFlags.KeySpaceFlag) ? BenchFlags.KeySpaceOf(call) : new KeySpace();
        var conns = (int)BenchFlags.Within(call, BenchFlags.ConnsFlag, 1, 100_000);
        using var connections = await BenchConnections.OpenAsync(call, conns);
        var plan = PlanOf(call, connections.Channels);
        var run = new LoadRun(workload(call, keys, connections.Options, plan), plan);
        output.Show(await output.WhileAsync(run.Tally, run.RunAsync(call.Stopping)));
    }

    internal static LoadPlan PlanOf(Invocation call, IReadOnlyList<GrpcChannel> channels) =>
        new()
        {
            Channels = channels,
            Clients = (int)BenchFlags.Within(call, BenchFlags.ClientsFlag, 1, 1_000_000),
            Duration = BenchFlags.Time(call, BenchFlags.DurationFlag),
            WarmUp = BenchFlags.Time(call, BenchFlags.WarmUpFlag),
            Total = BenchFlags.Within(call, BenchFlags.TotalFlag, 0, long.MaxValue) is > 0 and var total ? total : null,
            RatePerSecond = BenchFlags.Rate(call),
            Seed = (ulong)call.Value(BenchFlags.SeedFlag),
        };

    private static IWorkload List(Invocation call, KeySpace keys, CallOptions options, LoadPlan plan)
    {
        var range = KeyRange.Prefix(GoText.ToBytes(call.Value(KeyPrefixFlag)));
        var request = new RangeRequest
        {
            Key = range.Key,
            RangeEnd = range.End,
            Limit = BenchFlags.Within(call, LimitFlag, 0, long.MaxValue),
            Revision = BenchFlags.Within(call, RevFlag, 0, long.MaxValue),
            CountOnly = call.Value(CountOnlyFlag),
            Serializable = IsSerializable(call),
        };
        if (call.Value(StreamFlag))
            return new RangeStreamWorkload(request, options);
        if (request.CountOnly)
            return new ListWorkload("count", request, options);
        return new ListWorkload(request.Limit > 0 ? "page" : "list", request, options);
    }

    private static bool IsSerializable(Invocation call) =>
        Consistency.IsSerializable(call.Line, ifUnknown: ExitCode.BadArguments);
}
