using System.Text;
using System.Text.Json;
using KvStore.Grpc;
using KvStore.Load;
using KvStore.Protocol;
using static System.FormattableString;

namespace KvStore.Ctl;

internal static class BenchKubernetesCommand
{
    /// <summary>Minimum of --period. Each period has 180 list calls, which would dominate a shorter one.</summary>
    private static readonly TimeSpan _periodMin = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan _periodMax = TimeSpan.FromHours(1);

    private static Flag<long> NodesFlag =>
        Flag.Integer(
            "--nodes",
            "0",
            "number of Kubernetes nodes (required); 5000 nodes store 2.2 GB and write 4 MB a second"
        );
    private static Flag<TimeSpan> PeriodFlag =>
        Flag.Duration(
            "--period",
            "5m",
            "time between compactions; a shorter time also makes lists and counts more frequent"
        );
    private static Flag<TimeSpan> DurationFlag =>
        Flag.Duration("--duration", "0s", "how long to measure; more than two periods (0s: two and a half periods)");
    private static Flag<TimeSpan> WarmUpFlag =>
        Flag.Duration("--warm-up", "5s", "how long to run the load before measuring");
    private static Flag<string> KeyPrefixFlag =>
        Flag.Text(
            "--key-prefix",
            "/kvctl-bench-kubernetes/",
            "prefix of all keys; it must have no keys, and the keys are deleted afterwards"
        );
    private static Flag<bool> AllowOtherKeysFlag =>
        Flag.Boolean(
            "--allow-other-keys",
            "run although the cluster has other keys; the compactions delete their old versions"
        );
    private static Flag<long> SeedFlag =>
        Flag.Integer("--seed", "1", "seed of the random numbers; the same seed makes the same schedule");

    public static CtlCommand Definition { get; } =
        new("kubernetes", "Checks whether the cluster carries the load of a Kubernetes with --nodes nodes")
        {
            Example = "--nodes 100",
            Flags = () =>
                [NodesFlag, PeriodFlag, DurationFlag, WarmUpFlag, KeyPrefixFlag, AllowOtherKeysFlag, SeedFlag],
            HasTimeout = false,
            Formats = Formats.SimpleAndJson,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        BenchFlags.RefuseArguments(call);
        var isJson = call.WantsJson;
        var plan = PlanOf(call);
        // A set's size is a multiple of the number of endpoints, so the same index means the same member in every set.
        var endpoints = call.ClientOptions.Endpoints.Count;
        var setSize = endpoints * (int)Math.Ceiling((double)KubernetesModel.ApiServers / endpoints);
        using var connections = await BenchConnections.OpenAsync(call, setSize * (1 + KubernetesModel.Resources));
        var sets = connections.Channels.Chunk(setSize).ToArray();
        var run = new KubernetesRun(
            plan with
            {
                Channels = sets[0],
                ResourceChannels = sets[1..],
                Options = connections.Options,
            }
        );
        await RefuseSeveralClustersAsync(call, run);
        await RefuseKeysAsync(call, run);
        KubernetesResult result;
        bool isClean;
        try
        {
            result = await call.Progress.WhileAsync(run.RunAsync(call.Stopping), () => ProgressOf(run));
        }
        catch (GrpcException full) when (full.Status.Message == EtcdErrors.NoSpace.Text)
        {
            throw CtlException.Failure(
                $"{full.Status.Message}; run `kvctl alarm disarm`, and raise --quota-backend-bytes to twice the {Amounts.Bytes(plan.Model.StoredBytes)} of this size"
            );
        }
        finally
        {
            isClean = await TryCleanUpAsync(call, run);
        }

        call.Output.Write(
            isJson ? JsonSerializer.Serialize(result, BenchJson.Default.KubernetesResult) + "\n" : TextOf(result)
        );
        if (!result.Passed || !isClean)
            throw CtlException.Failure("");
    }

    /// <summary>The plan without connections, so that wrong flags are reported before any call.</summary>
    private static KubernetesPlan PlanOf(Invocation call)
    {
        if (!call.IsGiven(NodesFlag))
            throw CtlException.BadArguments(
                "--nodes is missing; give the number of Kubernetes nodes, such as --nodes 500"
            );
        var nodes = (int)BenchFlags.Within(call, NodesFlag, 1, KubernetesModel.NodesMax);
        var period = call.Value(PeriodFlag);
        if (period < _periodMin || period > _periodMax)
            throw CtlException.BadArguments("--period must be from 500ms to 1h");
        var duration = BenchFlags.Time(call, DurationFlag) is { Ticks: > 0 } given
            ? given
            : period * KubernetesPlan.UsualPeriods;
        if (duration <= 2 * period)
        {
            throw CtlException.BadArguments(
                Invariant(
                    $"--duration must be more than two periods ({2 * period.TotalSeconds}s), to include a full compaction; raise it or lower --period"
                )
            );
        }

        if (PrefixOf(call).Length == 0)
            throw CtlException.BadArguments("--key-prefix must not be empty, because all keys with it are deleted");
        return new KubernetesPlan
        {
            Model = KubernetesModel.Of(nodes),
            Prefix = GoText.ToUnicode(PrefixOf(call)),
            Period = period,
            Duration = duration,
            WarmUp = BenchFlags.Time(call, WarmUpFlag),
            Seed = (ulong)call.Value(SeedFlag),
            Channels = [],
            ResourceChannels = [],
            Options = Grpc.Client.CallOptions.None,
        };
    }

    private static async Task RefuseSeveralClustersAsync(Invocation call, KubernetesRun run)
    {
        if (await run.ClusterIdsAsync(call.Stopping) is [var one, var other, ..])
            throw new CtlException(
                ExitCode.InvalidInput,
                Invariant(
                    $"the endpoints belong to different clusters, {one:x} and {other:x}; give the members of one cluster"
                )
            );
    }

    private static async Task RefuseKeysAsync(Invocation call, KubernetesRun run)
    {
        if (await run.PrefixHasKeysAsync(call.Stopping))
        {
            throw new CtlException(
                ExitCode.InvalidInput,
                $"prefix {GoText.Quote(PrefixOf(call))} has keys, which the run would delete; choose another --key-prefix, or {DeleteAdvice(call)}"
            );
        }

        if (!AllowsOtherKeys(call) && await run.ClusterHasKeysAsync(call.Stopping))
            throw new CtlException(
                ExitCode.InvalidInput,
                "the cluster has other keys, and the run would compact their history; use an empty cluster, or add --allow-other-keys"
            );
    }

    /// <summary>
    /// Deletes the run's keys and compacts the store. With --allow-other-keys it does not compact, because other
    /// applications' watchers would lose all past revisions.
    /// </summary>
    private static async Task<bool> TryCleanUpAsync(Invocation call, KubernetesRun run)
    {
        try
        {
            await call.Progress.WhileAsync(run.CleanUpAsync(compacts: !AllowsOtherKeys(call)), () => ProgressOf(run));
            return true;
        }
        catch (GrpcException failed)
        {
            call.Errors.Write(
                $"Error: cannot delete the keys of the run: {ErrorText.Of(failed)}; {DeleteAdvice(call)}\n"
            );
            return false;
        }
    }

    private static string PrefixOf(Invocation call) => call.Value(KeyPrefixFlag);

    private static bool AllowsOtherKeys(Invocation call) => call.Value(AllowOtherKeysFlag);

    private static string DeleteAdvice(Invocation call) => $"run `kvctl del --prefix {GoText.Quote(PrefixOf(call))}`";

    private static string ProgressOf(KubernetesRun run)
    {
        var (stage, done, total) = run.Progress;
        var bar = ProgressLine.Bar(Math.Min(done, total), total);
        return stage switch
        {
            KubernetesStage.Filling => $"writing keys: {bar}",
            KubernetesStage.Loading => Invariant($"seconds: {bar}, {run.Troubles:n0} errors"),
            KubernetesStage.Checking => $"checking keys: {bar}",
            _ => "deleting the keys",
        };
    }

    private static string TextOf(KubernetesResult result)
    {
        var text = new StringBuilder(
            Invariant(
                $"{result.Nodes:n0} nodes: {result.StoredKeys:n0} keys with {Amounts.Bytes(result.StoredBytes)}, "
            )
        );
        text.Append(Invariant($"measured for {result.Seconds:0.#} s with a period of {result.PeriodSeconds:0.#} s\n"));
        text.Append($"  {"", -16}{"count", 12}{"median", 12}{"99 %", 12}{"max", 12}\n");
        (string Name, LatencySummary Times)[] rows =
        [
            ("writes", result.Writes),
            ("events", result.Events),
            ("progress", result.Progress),
            ("reads", result.Reads),
            ("counts", result.Counts),
            (result.UsedRangeStream ? "lists (stream)" : "lists (pages)", result.Lists),
            ("compactions", result.Compactions),
            ("delay in kvctl", result.OwnDelay),
        ];
        foreach (var (name, times) in rows)
        {
            string At(double percent) => times.Count == 0 ? "-" : BenchText.Time(times.Micros(percent));
            text.Append(Invariant($"  {name, -16}{times.Count, 12:n0}{At(50), 12}{At(99), 12}{At(100), 12}\n"));
        }

        foreach (var example in result.Faults.Examples)
            text.Append($"  {GoText.Of(example)}\n");
        foreach (var reason in result.Reasons)
            text.Append($"FAIL: {GoText.Of(reason)}\n");
        return text.Append(result.Passed ? "PASS\n" : "").ToString();
    }
}
