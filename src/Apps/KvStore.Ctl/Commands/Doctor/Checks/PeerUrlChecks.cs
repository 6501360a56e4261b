namespace KvStore.Ctl;

/// <summary>Members that connect to others, which cannot connect to them. Only the members can tell: a firewall may keep out this machine alone.</summary>
internal static class PeerUrlChecks
{
    public static IEnumerable<Symptom> Of(ExaminedCluster cluster)
    {
        foreach (var member in cluster.Members)
        {
            var callers = cluster.Readings.Where(caller => caller.Id != member.Member.ID && CannotConnect(caller, member)).Select(cluster.NameOf).ToList();
            if (callers.Count > 0)
            {
                yield return new(Ailment.PeerUrlUnreachable, Severity.Warning, cluster.NameOf(member.Member.ID),
                    $"{string.Join(", ", callers)} cannot connect to its peer URL {string.Join(',', member.Member.PeerURLs)}, although it connects to them.",
                    "Check the firewalls, its --listen-peer-urls and its certificate. If its address has changed, run `kvctl member update`. "
                    + "Two such members cannot reach each other.");
            }
        }
    }

    /// <summary>A member that has just started is connected in one direction for a moment, so an earlier reading must agree.</summary>
    private static bool CannotConnect(MemberReading caller, ExaminedMember called) =>
        Says(caller, "kvstore_peer_url_unreachable", "To", called.Member.ID)
        || (called.HasAnswered && IsActiveOneWay(caller, called.Reading!) && IsActiveOneWay(caller.Earlier ?? caller, called.Reading!.Earlier ?? called.Reading));

    /// <summary>etcd and older releases count a peer as active only while they can connect to it.</summary>
    private static bool IsActiveOneWay(MemberReading caller, MemberReading called) =>
        caller.Metrics is not null && Says(called, "etcd_network_active_peers", "Remote", caller.Id) && !Says(caller, "etcd_network_active_peers", "Remote", called.Id);

    private static bool Says(MemberReading reading, string metric, string label, ulong? member) =>
        reading.Metrics?.All(metric).Any(sample => sample.Value > 0 && sample.Id(label) == member) == true;
}
