using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvStore.Grpc;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Leases, kept alive and running out.</summary>
internal static class LeaseRows
{
    private const int Leases = 100_000;

    /// <summary>Until all run out: time to grant them on the slower side, on a slow machine too. Leases that run out meanwhile would hold up the others.</summary>
    private static readonly TimeSpan UntilExpiry = TimeSpan.FromSeconds(30);

    /// <summary>How long to wait for a server to remove the expired leases.</summary>
    private static readonly TimeSpan GiveUpAfter = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan ExpiryPoll = TimeSpan.FromMilliseconds(50);

    /// <summary>One for each cluster: granting the leases takes longer than all that is measured, and is done once.</summary>
    private static readonly ConditionalWeakTable<MeasuredCluster, KeepAliveWorkload> KeepAlives = [];

    public static IEnumerable<Row> OneMember() =>
    [
        new Row("keep-alives of 100,000 leases, 100 streams", Unit.PerSecond,
            run => ClusterLoad.RateAsync(run, _ => KeepAlives.GetValue(run.Cluster, _ => new KeepAliveWorkload(Leases, TimeSpan.FromHours(1), ClusterLoad.Options)), clients: 100, connections: 10))
        {
            Targets = [Target.AtLeast(Aspect.Ratio, 2, Bottleneck.Echo)],
        },
    ];

    public static RowGroup ThreeMembers() => new("Leases, three members", Members: 3, ClusterLifetime.Run,
    [
        new Row("100,000 leases that run out in one second: until all are gone", Unit.Milliseconds, ExpireAsync)
        {
            Targets = [Target.AtMost(Aspect.Figure, 2000)],
            Note = "from the end of the second in which they run out; given up after 15 s; a heartbeat sent late or a change of the leader meanwhile counts as a failure",
        },
    ])
    {
        RoundsMax = 2,
        PrepareAsync = CallRows.FillAsync,
    };

    private static async Task<Measurement> ExpireAsync(RowRun run)
    {
        using var channels = new Channels(run.Cluster, connections: 20, members: 1);
        var expiry = Stopwatch.GetTimestamp() + (long)(UntilExpiry.TotalSeconds * Stopwatch.Frequency);
        using var patience = new CancellationTokenSource(UntilExpiry + GiveUpAfter);
        await Parallel.ForEachAsync(Enumerable.Range(0, Leases), new ParallelOptions { MaxDegreeOfParallelism = 200 }, async (number, token) =>
        {
            var left = Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), expiry).TotalSeconds;
            var request = new LeaseGrantRequest { TTL = Math.Max(1, (long)Math.Floor(left)) };
            await channels.All[number % channels.All.Count].UnaryAsync("/etcdserverpb.Lease/LeaseGrant", request, LeaseGrantResponse.Parser, ClusterLoad.Options, token).ConfigureAwait(false);
        }).ConfigureAwait(false);
        var before = await run.Cluster.TroublesAsync().ConfigureAwait(false);
        using var timer = new PeriodicTimer(ExpiryPoll);
        do
        {
            await timer.WaitForNextTickAsync().ConfigureAwait(false);
        }
        while (Stopwatch.GetTimestamp() < expiry || await AreLeasesLeftAsync(channels, patience.Token).ConfigureAwait(false));
        return new Measurement
        {
            Figure = Stopwatch.GetElapsedTime(expiry).TotalMilliseconds,
            PeakMegabytes = run.Cluster.PeakMemoryMegabytes(),
            Failures = await run.Cluster.TroublesAsync().ConfigureAwait(false) - before,
        };
    }

    /// <summary>A server that is too busy removing them to answer has some left, until patience ends.</summary>
    private static async Task<bool> AreLeasesLeftAsync(Channels channels, CancellationToken patience)
    {
        try
        {
            var answer = await channels.All[0].UnaryAsync("/etcdserverpb.Lease/LeaseLeases", new LeaseLeasesRequest(), LeaseLeasesResponse.Parser, ClusterLoad.Options, patience).ConfigureAwait(false);
            return answer.Leases.Count > 0;
        }
        catch (Exception failed) when (failed is OperationCanceledException or GrpcException)
        {
            return !patience.IsCancellationRequested;
        }
    }
}
