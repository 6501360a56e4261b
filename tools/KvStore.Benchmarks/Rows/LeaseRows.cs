using System.Diagnostics;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Many leases that run out together.</summary>
internal static class LeaseRows
{
    private const int Leases = 20_000;

    /// <summary>
    /// Until all run out: time to grant them on the slower side, on a slow machine too. Leases that run out meanwhile
    /// would hold up the others.
    /// </summary>
    private static readonly TimeSpan UntilExpiry = TimeSpan.FromSeconds(8);

    /// <summary>How long to wait for a server to remove the expired leases.</summary>
    private static readonly TimeSpan GiveUpAfter = TimeSpan.FromSeconds(4);

    private static readonly TimeSpan ExpiryPoll = TimeSpan.FromMilliseconds(50);

    public static RowGroup ThreeMembers() =>
        new(
            "Leases",
            Members: 3,
            ClusterLifetime.Run,
            [
                new Row("20,000 leases that run out in one second: until all are gone", Unit.Milliseconds, ExpireAsync)
                {
                    Targets = [Target.AtMost(Aspect.Figure, 2000)],
                    Note =
                        "from the end of the second in which they run out; given up after 4 s; a heartbeat sent late or a change of the leader meanwhile counts as a failure",
                },
            ]
        )
        {
            Method = "Three members without TLS.",
        };

    private static async Task<Measurement> ExpireAsync(RowRun run)
    {
        using var channels = new Channels(run.Cluster, connections: 20, members: 1);
        var expiry = Stopwatch.GetTimestamp() + (long)(UntilExpiry.TotalSeconds * Stopwatch.Frequency);
        using var patience = new CancellationTokenSource(UntilExpiry + GiveUpAfter);
        await Parallel.ForEachAsync(
            Enumerable.Range(0, Leases),
            new ParallelOptions { MaxDegreeOfParallelism = 200 },
            async (number, token) =>
            {
                var left = Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), expiry).TotalSeconds;
                var request = new LeaseGrantRequest { TTL = Math.Max(1, (long)Math.Floor(left)) };
                await channels
                    .All[number % channels.All.Count]
                    .UnaryAsync(
                        "/etcdserverpb.Lease/LeaseGrant",
                        request,
                        LeaseGrantResponse.Parser,
                        ClusterLoad.Options,
                        token
                    );
            }
        );
        var before = await run.Cluster.TroublesAsync();
        using var timer = new PeriodicTimer(ExpiryPoll);
        do
        {
            await timer.WaitForNextTickAsync();
        } while (Stopwatch.GetTimestamp() < expiry || await AreLeasesLeftAsync(channels, patience.Token));
        return new Measurement
        {
            Figure = Stopwatch.GetElapsedTime(expiry).TotalMilliseconds,
            Failures = await run.Cluster.TroublesAsync() - before,
        }.WithPeaksOf(run.Cluster);
    }

    /// <summary>A server that is too busy removing them to answer has some left, until patience ends.</summary>
    private static async Task<bool> AreLeasesLeftAsync(Channels channels, CancellationToken patience)
    {
        try
        {
            var answer = await channels
                .All[0]
                .UnaryAsync(
                    "/etcdserverpb.Lease/LeaseLeases",
                    new LeaseLeasesRequest(),
                    LeaseLeasesResponse.Parser,
                    ClusterLoad.Options,
                    patience
                );
            return answer.Leases.Count > 0;
        }
        catch (Exception failed) when (failed is OperationCanceledException or GrpcException)
        {
            return !patience.IsCancellationRequested;
        }
    }
}
