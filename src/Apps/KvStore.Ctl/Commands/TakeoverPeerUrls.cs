namespace KvStore.Ctl;

/// <summary>
/// The part of `takeover check` that finds members with an unreachable peer port. It only warns: such members still
/// serve clients, under etcd and KvStore alike.
/// </summary>
internal static class TakeoverPeerUrls
{
    public static void Warn(Invocation call, ExaminedCluster cluster)
    {
        foreach (var symptom in PeerUrlChecks.OfOneWay(cluster))
            call.Output.Write(
                GoText.Of($"warning: {symptom.Member}: {symptom.Text} KvStore serves that way, too. {symptom.Advice}\n")
            );
        if (
            cluster.Members.Count > 1
            && cluster.Readings.Where(static reading => reading.Metrics is null).Select(cluster.NameOf).ToList()
                is [_, ..] unread
        )
            call.Output.Write(
                GoText.Of(
                    $"not checked: the connections to other members of {string.Join(", ", unread)}, whose client URLs serve no metrics\n"
                )
            );
    }
}
