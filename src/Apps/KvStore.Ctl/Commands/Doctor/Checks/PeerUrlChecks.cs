namespace KvStore.Ctl;

/// <summary>
/// Finds members that cannot connect to each other, in one direction or both. It asks the members, because a firewall
/// may block only this machine.
/// </summary>
internal static class PeerUrlChecks
{
    private const string ActivePeers = "etcd_network_active_peers";

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) => [.. OfOneWay(cluster), .. OfPairs(cluster)];

    public static IEnumerable<Symptom> OfOneWay(ExaminedCluster cluster)
    {
        // A member that has seceded must not be reconnected. etcd's metrics may still call its former peers active.
        foreach (var member in cluster.Members.Where(member => !cluster.HasSeceded(member)))
        {
            var callers = cluster
                .Readings.Where(caller => caller.Id != member.Member.ID && CannotConnect(caller, member))
                .Select(cluster.NameOf)
                .ToList();
            if (callers.Count > 0)
            {
                yield return new(
                    Ailment.PeerUrlUnreachable,
                    Severity.Warning,
                    cluster.NameOf(member.Member.ID),
                    $"{string.Join(", ", callers)} cannot connect to its peer URL {string.Join(',', member.Member.PeerURLs)}, although it connects to them.",
                    "Check the firewalls, its --listen-peer-urls and its certificate. If its address has changed, run `kvctl member update ID --peer-urls URL`. "
                        + "A proxy between members must forward TCP, not HTTP. Two such members cannot reach each other."
                );
            }
        }
    }

    /// <summary>
    /// Finds pairs of followers without a connection, which matters only once one of them must lead. Leaderless members
    /// are reported elsewhere.
    /// </summary>
    private static IEnumerable<Symptom> OfPairs(ExaminedCluster cluster)
    {
        var led = cluster
            .Readings.Where(static reading => reading is { Status.Leader: not 0, Earlier.Metrics: not null })
            .OrderByDescending(static reading => reading.Status!.IsLearner)
            .ToList();
        return from one in led
            from other in led.SkipWhile(reading => !ReferenceEquals(reading, one)).Skip(1)
            where one.Status!.Leader == other.Status!.Leader && !IsActive(one, other.Id) && !IsActive(other, one.Id)
            select new Symptom(
                Ailment.PeersDisconnected,
                Severity.Warning,
                cluster.NameOf(one),
                $"has no connection to {cluster.NameOf(other)}, although both run.",
                "Check the firewalls and routes between their peer URLs."
                    + (one.Status!.IsLearner ? "" : " Without the leader, these two cannot elect one of them.")
            );
    }

    private static bool IsActive(MemberReading reading, ulong? peer) =>
        Says(reading, ActivePeers, "Remote", peer) || Says(reading.Earlier!, ActivePeers, "Remote", peer);

    /// <summary>
    /// Whether the caller cannot connect to the called member. A one-way connection must show in both readings, because
    /// it is normal just after a start.
    /// </summary>
    private static bool CannotConnect(MemberReading caller, ExaminedMember called) =>
        Says(caller, "kvstore_peer_url_unreachable", "To", called.Member.ID)
        || (
            called.HasAnswered
            && IsActiveOneWay(caller, called.Reading!)
            && IsActiveOneWay(caller.Earlier ?? caller, called.Reading!.Earlier ?? called.Reading)
        );

    /// <summary>
    /// Whether `called` reports `caller` as an active peer, but not the reverse. On etcd, "active" means "I can connect
    /// to it".
    /// </summary>
    private static bool IsActiveOneWay(MemberReading caller, MemberReading called) =>
        caller.Metrics is not null
        && Says(called, ActivePeers, "Remote", caller.Id)
        && !Says(caller, ActivePeers, "Remote", called.Id);

    private static bool Says(MemberReading reading, string metric, string label, ulong? member) =>
        reading.Metrics?.All(metric).Any(sample => sample.Value > 0 && sample.Id(label) == member) == true;
}
