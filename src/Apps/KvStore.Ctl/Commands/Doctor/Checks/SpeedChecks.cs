using static KvStore.Ctl.Amounts;

namespace KvStore.Ctl;

/// <summary>
/// Finds slow disks and links in the members' histograms: first during the measured interval, otherwise since their
/// start.
/// </summary>
internal static class SpeedChecks
{
    private const string RoundTrips = "etcd_network_peer_round_trip_time_seconds";
    private const string MoveData = "Look for other users of the disk, or move the data to a faster one.";

    /// <summary>
    /// This many leader changes per 15 minutes are reported, as in the alert LeaderChangesOften. The leader that a
    /// member finds at its start does not count as a change.
    /// </summary>
    private const int LeaderChangesMax = 4;

    private static readonly TimeSpan _leaderChangesTime = TimeSpan.FromMinutes(15);

    // The first limit in each list is the Prometheus alert's threshold, rounded to the next histogram bucket. A second,
    // lower limit catches steady slowness that never reaches the first limit.
    private static readonly Limit[] _logSyncs =
    [
        new(0.512, Share: 0.01, CountMin: 3),
        new(0.016, Share: 0.5, CountMin: 10),
    ];
    private static readonly Limit[] _storeWrites = [new(0.256, Share: 0.01, CountMin: 3)];
    private static readonly Limit[] _links =
    [
        new(0.2048, Share: 0.01, CountMin: 3),
        new(0.1024, Share: 0.5, CountMin: 3),
    ];

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        [.. OfElections(cluster).Take(1), .. cluster.Readings.SelectMany(reading => Of(cluster, reading))];

    private static IEnumerable<Symptom> OfElections(ExaminedCluster cluster) =>
        from reading in cluster.Readings
        let changes = reading.Metrics?.Value("etcd_server_leader_changes_seen_total") - 1 ?? 0
        let seconds = reading.UptimeSeconds(cluster.Now) ?? double.MaxValue
        where changes >= LeaderChangesMax * Math.Max(1, seconds / _leaderChangesTime.TotalSeconds)
        orderby changes descending
        select new Symptom(
            Ailment.LeaderChangesOften,
            Severity.Warning,
            Member: null,
            $"The leader has changed {Count(changes)} times in {Time(seconds)}.",
            "Look for a slow disk, a slow network, or a machine that pauses. If they cannot be faster, raise --election-timeout on all members."
        );

    private static IEnumerable<Symptom> Of(ExaminedCluster cluster, MemberReading reading)
    {
        var name = cluster.NameOf(reading);
        var syncs = Slowness(
            reading,
            "etcd_disk_wal_fsync_duration_seconds",
            peer: null,
            _logSyncs,
            "syncs of the log"
        );
        if (syncs is not null)
            yield return new(
                Ailment.LogSyncSlow,
                Severity.Warning,
                name,
                syncs,
                MoveData
                    + " If it leads, `kvctl move-leader ID` with it as the endpoint makes another member the leader."
            );
        var writes = Slowness(
            reading,
            "etcd_disk_backend_commit_duration_seconds",
            peer: null,
            _storeWrites,
            "writes to the store"
        );
        if (writes is not null)
            yield return new(Ailment.StoreWriteSlow, Severity.Warning, name, writes, MoveData);
        foreach (var peer in cluster.Members.Select(static member => member.Member.ID))
        {
            if (Slowness(reading, RoundTrips, peer, _links, $"round trips to {cluster.NameOf(peer)}") is { } trips)
                yield return new(
                    Ailment.PeersSlow,
                    Severity.Warning,
                    name,
                    trips,
                    "Check the network, and whether a member has too little processor time."
                );
        }
    }

    private static string? Slowness(MemberReading reading, string metric, ulong? peer, Limit[] limits, string what)
    {
        if (reading.Metrics?.Timings(metric, peer) is not { } all)
            return null;
        var earlier = reading.Earlier?.Metrics?.Timings(metric, peer);
        (Timings Timings, string When)[] periods =
        [
            (all.Since(earlier is { Buckets: not [] } ? earlier : all), "just now"),
            (all, "since the member's start"),
        ];
        return (
            from period in periods
            from limit in limits
            let slow = period.Timings.Above(limit.Seconds)
            where slow >= limit.CountMin && slow > limit.Share * period.Timings.Count
            select $"{Count(slow)} of {Count(period.Timings.Count)} {what} {period.When} took longer than {Time(limit.Seconds)}."
        ).FirstOrDefault();
    }

    /// <summary>
    /// A latency limit, exceeded if more than the fraction `Share` of the samples take longer than `Seconds`. The
    /// minimum count `CountMin` keeps one slow moment from being reported.
    /// </summary>
    private readonly record struct Limit(double Seconds, double Share, int CountMin);
}
