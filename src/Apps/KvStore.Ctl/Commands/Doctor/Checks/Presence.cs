namespace KvStore.Ctl;

internal enum Presence
{
    Up,

    /// <summary>The member does not answer this machine, and no other member can tell whether it runs.</summary>
    Unknown,
    Down,
}

/// <summary>
/// Decides whether a member runs. It may be unreachable only from this machine, as behind a tunnel, so the other
/// members' evidence counts too.
/// </summary>
internal static class Presences
{
    public static Presence Of(ExaminedCluster cluster, ExaminedMember member)
    {
        var id = member.Member.ID;
        bool ProvesUp(MemberReading reading) =>
            HasHeard(reading, id) || (reading.HasRead && reading.Status!.Leader == id);

        // A member that waits for a store keeps its connections to the peers, but does not vote.
        if (member.WaitsForStore)
            return Presence.Down;
        if (member.HasAnswered || cluster.Readings.Any(ProvesUp))
            return Presence.Up;
        // Only metrics show which peers a member hears from.
        if (cluster.Readings.All(static reading => reading.Metrics is null))
            return Presence.Unknown;
        if (!cluster.IsNamedBy("etcd_network_active_peers", "Remote", id))
            return Presence.Down;
        if (member.Reading is not { IsSilent: true })
            return Presence.Up;
        // Connections to a frozen process stay open. So count it as down only if the leader, which normally hears from
        // everyone, was observed and heard nothing.
        var wasLeaderWatched = cluster.Readings.Any(static reading =>
            reading.Earlier?.Metrics is { } earlier
            && earlier != reading.Metrics
            && Leads(reading)
            && Leads(reading.Earlier)
        );
        return wasLeaderWatched ? Presence.Down : Presence.Unknown;
    }

    /// <summary>
    /// Counts the voters. A successful linearizable read proves that a majority is up, and voters in an unknown state
    /// then count as up.
    /// </summary>
    public static (int All, int Up, int Majority) OfVoters(ExaminedCluster cluster)
    {
        var voters = cluster
            .Members.Where(static member => !member.Member.IsLearner)
            .Select(member => Of(cluster, member))
            .ToList();
        var majority = (voters.Count / 2) + 1;
        var seceded = cluster.Members.Count(member => !member.Member.IsLearner && cluster.HasSeceded(member));
        return (
            voters.Count,
            cluster.Readings.Any(static reading => reading.HasRead)
                ? Math.Max(voters.Count(static voter => voter != Presence.Down), majority)
                : voters.Count(static voter => voter == Presence.Up) - seceded,
            majority
        );
    }

    private static bool Leads(MemberReading reading) =>
        reading.Status is { } status && status.Leader == status.Header.MemberId;

    /// <summary>
    /// Whether the member received anything from the peer between its two readings. On etcd the round-trip metric is
    /// ignored, because etcd counts failed probes in it too.
    /// </summary>
    private static bool HasHeard(MemberReading reading, ulong peer) =>
        HasGrown(reading, "etcd_network_peer_received_bytes_total", "From", peer)
        || (!reading.IsEtcd && HasGrown(reading, "etcd_network_peer_round_trip_time_seconds_count", "To", peer));

    private static bool HasGrown(MemberReading reading, string metric, string label, ulong peer)
    {
        double? Sum(MetricsPage? page) =>
            page?.All(metric).Where(sample => sample.Id(label) == peer).Sum(static sample => sample.Value);
        return Sum(reading.Metrics) > Sum(reading.Earlier?.Metrics);
    }
}
