using KvStore.Grpc.Client;
using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>
/// Loads of the shared generator on a measured cluster, with the servers' processor time while they are measured.
/// </summary>
internal static class ClusterLoad
{
    /// <summary>
    /// Clients share this many connections, which go to the members in turn, the first to the leader.
    /// </summary>
    private const int ConnectionsMax = 21;

    public static CallOptions Options { get; } = new() { Repeat = RepeatRule.Never };

    /// <summary>The rate of a load. Its workload is made once the plan is known.</summary>
    public static async Task<Measurement> RateAsync(RowRun run, Func<LoadPlan, IWorkload> workload, int clients)
    {
        using var channels = Connect(run, clients);
        var cpu = new CpuMeter(run.Cluster);
        var plan = Plan(run, channels, clients, cpu);
        var result = await new LoadRun(workload(plan), plan).RunAsync(CancellationToken.None);
        return Of(result, cpu, run);
    }

    /// <summary>The rate of events to watchers of all keys, each with a stream of its own.</summary>
    public static async Task<Measurement> EventsAsync(RowRun run, KeySpace keys, int watchers, int writers)
    {
        using var watching = Connect(run, watchers);
        using var writing = Connect(run, run.Cluster.Urls.Count);
        var cpu = new CpuMeter(run.Cluster);
        var watches = new WatchPlan
        {
            Channels = watching.All,
            Watchers = watchers,
            Streams = watchers,
            Prefix = keys.Prefix,
        };
        var writes = Plan(run with { Rate = run.Rate / watchers }, writing, writers, cpu);
        var result = await new WatchRun(watches, writes, keys, Options).RunAsync(CancellationToken.None);
        return Of(result.Events, cpu, run) with { Failures = result.Missing + result.Puts.Failures.Values.Sum() };
    }

    /// <summary>Makes this many calls, which must all succeed; the time that they took.</summary>
    public static async Task<TimeSpan> CompleteAsync(
        IWorkload workload,
        IReadOnlyList<GrpcChannel> channels,
        int clients,
        long calls
    )
    {
        var plan = new LoadPlan
        {
            Channels = channels,
            Clients = clients,
            Total = calls,
        };
        var result = await new LoadRun(workload, plan).RunAsync(CancellationToken.None);
        return result.Done == calls
            ? TimeSpan.FromSeconds(result.Seconds)
            : throw new InvalidOperationException(
                $"only {result.Done} of {calls} calls were done: {string.Join("; ", result.Failures.Keys)}"
            );
    }

    public static Measurement Of(LoadResult result, CpuMeter cpu, RowRun run) =>
        new Measurement
        {
            Figure = result.PerSecond,
            P99Micros = result.Latency.Micros(99),
            CpuMicros = cpu.MicrosFor(result.Done),
            Failures = result.Failures.Values.Sum(),
        }.WithPeaksOf(run.Cluster);

    private static Channels Connect(RowRun run, int clients) =>
        new(run.Cluster, Math.Min(clients, ConnectionsMax), run.Cluster.Urls.Count);

    private static LoadPlan Plan(RowRun run, Channels channels, int clients, CpuMeter cpu) =>
        new()
        {
            Channels = channels.All,
            Clients = clients,
            WarmUp = BenchmarkOptions.WarmUp,
            Duration = run.Duration,
            RatePerSecond = run.Rate,
            OnMeasuring = cpu.Note,
        };
}
