using static System.FormattableString;

namespace KvStore.Ctl;

/// <summary>
/// Reports two clusters with one past, and what each has. A part that this machine cannot reach is known from the
/// members' metrics about rivals: present or former members that they refuse, or that refuse them.
/// </summary>
internal static class SplitChecks
{
    private const string Advice =
        "Check that each member has its disk mounted: a member that starts without it can begin an empty cluster. "
        + "Stop the writers, and save a snapshot of each part with `kvctl snapshot save FILE --allow-old`. A recovery raises the revision, so the higher one need not have the later writes. "
        + "Then stop the servers whose data you do not want, and move that data aside. Those that were members must join again with an empty data directory.";

    private const string AdviceDuringSplit =
        "There are two clusters with one past, so first choose the one to keep, as troubleshoot/index.md#clustersplit says. "
        + "Until then, do not remove, add or recover a member, and delete no data: either cluster may have writes that the other lacks.";

    /// <summary>The findings whose usual advice starts, removes, replaces or recovers members.</summary>
    private static readonly Ailment[] _membershipAilments =
    [
        Ailment.NoLeader,
        Ailment.QuorumAtRisk,
        Ailment.AlarmRaised,
        Ailment.ForeignMember,
        Ailment.MemberNotServing,
        Ailment.MemberDown,
        Ailment.MemberNotStarted,
        Ailment.EvenVoters,
    ];

    /// <summary>
    /// <paramref name="seen"/> says how the servers that answered disagree, and is null if they do not.
    /// </summary>
    public static Symptom? Of(ExaminedCluster cluster, string? seen)
    {
        var rivals = Rivals(cluster);
        if (seen is null && rivals.Count == 0)
            return null;
        // Servers without a leader take no writes, so the parts do not drift further apart.
        var isCritical = seen is not null || rivals.Exists(static rival => rival.HasLeader != false);
        var fact = seen
            ?? (
                isCritical
                    ? "Two clusters have the same past."
                    : "Servers of another history of this cluster still run."
            );
        var unreached = rivals.Where(rival => cluster.Compared.All(reading => reading.Id != rival.Id));
        var parts = Reached(cluster)
            .Concat(unreached.GroupBy(static rival => rival.HasLeader).Select(alike => Describe(cluster, [.. alike])))
            .Concat(Silent(cluster, rivals));
        return new Symptom(
            Ailment.ClusterSplit,
            isCritical ? Severity.Critical : Severity.Warning,
            Member: null,
            $"{fact} What each has: {string.Join("; ", parts)}.",
            Advice
        );
    }

    /// <summary>
    /// Reports members whose logs contradict each other. One side is usually fenced and has exited, so the evidence
    /// comes from the side that still runs.
    /// </summary>
    public static Symptom? OfDivergedLogs(ExaminedCluster cluster)
    {
        var findings =
            from reading in cluster.Readings
            from sample in reading.Metrics?.All("kvstore_peer_log_diverged") ?? []
            where sample.Value > 0
            join peer in cluster.Members on sample.Id("Remote") equals peer.Member.ID
            group cluster.NameOf(peer.Member.ID) by cluster.NameOf(reading) into peers
            select $"{peers.Key} differs from {string.Join(", ", peers.Order(StringComparer.Ordinal))}";
        var evidence = string.Join("; ", findings);
        if (evidence.Length == 0)
            return null;
        return new Symptom(
            Ailment.ClusterSplit,
            Severity.Critical,
            Member: null,
            $"The members' logs have diverged, because a majority has run on older copies of its data: {evidence}.",
            "Stop the writers, and delete no data: each side may have writes that the other lacks, even a side that is down. "
                + "Then choose the side to keep, as troubleshoot/wrong-data.md#the-logs-have-diverged says."
        );
    }

    /// <summary>
    /// Replaces the advice that assumes one cluster, if there are two. Following that advice could discard the only
    /// copy of some writes, or make a third cluster.
    /// </summary>
    public static IEnumerable<Symptom> WithSafeAdvice(ExaminedCluster cluster, Symptom[] symptoms)
    {
        var isSplit =
            cluster.Members.Any(cluster.HasSeceded)
            || symptoms.Any(static found =>
                found.Ailment == Ailment.ClusterSplit && found.Severity == Severity.Critical
            );
        return symptoms.Select(symptom =>
            isSplit && _membershipAilments.Contains(symptom.Ailment)
                ? symptom with
                {
                    Advice = AdviceDuringSplit,
                }
                : symptom
        );
    }

    private static List<Rival> Rivals(ExaminedCluster cluster)
    {
        var seceded = cluster.Members.Where(cluster.HasSeceded).Select(static member => member.Reading!);
        var rivals =
            from reading in cluster.Readings.Concat(seceded)
            from revision in reading.Metrics?.All("kvstore_rival_revision") ?? []
            let id = revision.Id("Remote")
            where id is not null
            let leader = reading
                .Metrics!.All("kvstore_rival_has_leader")
                .FirstOrDefault(sample => sample.Id("Remote") == id)
            orderby id, revision.Value descending
            select new Rival(id.GetValueOrDefault(), (long)revision.Value, leader?.Value > 0);
        return [.. rivals.DistinctBy(static rival => rival.Id)];
    }

    private static IEnumerable<string> Reached(ExaminedCluster cluster) =>
        from reading in cluster.Compared
        // Members without a leader do not catch up with each other, so each of their revisions is a part.
        let stuckAt = reading.Status!.Leader == 0 ? reading.Status.Header.Revision : 0
        group reading by (reading.Status!.Leader, reading.Members?.Count, stuckAt) into part
        let newest = part.MaxBy(static reading => reading.Status!.Header.Revision)!.Status!
        let leader = part.Key.Leader == 0 ? "no leader" : $"the leader {cluster.NameOf(part.Key.Leader)}"
        let names = string.Join(", ", part.Select(cluster.NameOf))
        select Invariant($"revision {newest.Header.Revision}, {Amounts.Bytes(newest.DbSize)} and {leader} on {names}");

    /// <summary>Describes rivals that agree on whether they have a leader as one part.</summary>
    private static string Describe(ExaminedCluster cluster, List<Rival> rivals)
    {
        var isListed = rivals.ToLookup(rival => cluster.Members.Any(member => member.Member.ID == rival.Id));
        var names = isListed[true].Select(rival => cluster.NameOf(rival.Id)).ToList();
        var ids = string.Join(", ", isListed[false].Select(rival => cluster.NameOf(rival.Id)));
        if (ids.Length > 0)
            names.Add($"servers that are not members here (IDs {ids})");
        var servers = string.Join(", ", names);
        var hasLeader = rivals[0].HasLeader;
        var lowest = rivals.Min(static rival => rival.Revision);
        var highest = rivals.Max(static rival => rival.Revision);
        var spread = lowest < highest ? Invariant($", down to revision {lowest}") : "";
        return Invariant($"revision {highest} and {(hasLeader ? "a" : "no")} leader on {servers}{spread}");
    }

    /// <summary>The members of which nothing is known. They may have the latest writes.</summary>
    private static IEnumerable<string> Silent(ExaminedCluster cluster, List<Rival> rivals)
    {
        var names = cluster
            .Members.Where(static member => member is { HasAnswered: false, Member.ClientURLs.Count: > 0 })
            .Where(member => !rivals.Exists(rival => rival.Id == member.Member.ID))
            .Select(member => cluster.NameOf(member.Member.ID))
            .ToList();
        if (names.Count > 0)
            yield return $"unknown data on {string.Join(", ", names)} (no answer)";
    }

    private sealed record Rival(ulong Id, long Revision, bool HasLeader);
}
