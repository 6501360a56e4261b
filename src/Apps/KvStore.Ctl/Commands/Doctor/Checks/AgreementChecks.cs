using KvStore.Protocol.Etcd;
using static System.FormattableString;

namespace KvStore.Ctl;

/// <summary>
/// Checks that the servers form one cluster and have the same state. Servers are compared by address, because a cloned
/// member has the same ID as its original. Only one difference is reported, because it explains the others.
/// </summary>
internal static class AgreementChecks
{
    /// <summary>
    /// Start times this close count as the same process. Linux derives them from the boot time, which moves with the
    /// clock.
    /// </summary>
    private const double StartSecondsApart = 2;

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster)
    {
        var serving = cluster.Compared.Where(static reading => reading.HasRead).ToList();
        var split = OfTwins(cluster) ?? OfLeaders(cluster, serving) ?? OfLists(cluster, serving);
        var parts = SplitChecks.Of(cluster, split);
        if (parts is not { Severity: Severity.Critical })
            parts = SplitChecks.OfDivergedLogs(cluster) ?? parts;
        if (parts is not null)
            return [parts];

        // Prefer a symptom that names a member, because it says more.
        var difference = new[]
        {
            OfRevisions(cluster),
            OfReads(cluster, serving),
            OfHashes(cluster),
            OfCompactions(cluster),
            OfUsers(cluster, serving),
            OfDigests(cluster),
        }
            .OfType<Symptom>()
            .MinBy(static symptom => symptom.Member is null);
        return difference is null ? OfLearners(cluster, serving) : [difference];
    }

    private static string? OfTwins(ExaminedCluster cluster) =>
        cluster
            .Compared.Where(static reading => reading.Metrics?.StartTime is not null)
            .GroupBy(static reading => reading.Id!.Value)
            .Where(static same =>
                same.Max(static reading => reading.Metrics!.StartTime)
                    - same.Min(static reading => reading.Metrics!.StartTime)
                > StartSecondsApart
            )
            .Select(same =>
                $"Different servers claim to be the member {cluster.NameOf(same.Key)}: {string.Join(", ", same.Select(static reading => reading.Name.Text))}."
            )
            .FirstOrDefault();

    private static string? OfLeaders(ExaminedCluster cluster, List<MemberReading> serving) =>
        Sides(serving.Where(static reading => reading.Status!.Leader != 0), reading =>
            Leadership(cluster, reading.Status!)
        )
            is { } sides
            ? $"The members serve under different leaders: {Describe(cluster, sides)}."
            : null;

    private static string? OfLists(ExaminedCluster cluster, List<MemberReading> serving) =>
        Sides(serving.Where(static reading => reading.Members is not null), static reading => ListOf(reading.Members!))
            is { } sides
            ? $"The members have different lists of members: {Describe(cluster, sides)}."
            : null;

    /// <summary>
    /// Compares the revisions of members that have the same applied index. Only idle members are compared, because a
    /// status does not read the revision and the index atomically.
    /// </summary>
    private static Symptom? OfRevisions(ExaminedCluster cluster) =>
        cluster
            .Compared.Where(static reading => reading.IsAtRest)
            .GroupBy(static reading => reading.Status!.RaftAppliedIndex)
            .Select(same =>
                Difference(
                    cluster,
                    Invariant($"after entry {same.Key} of the log, the revision is"),
                    Sides(same, static reading => Invariant($"{reading.Status!.Header.Revision}"))
                )
            )
            .FirstOrDefault(static symptom => symptom is not null);

    /// <summary>
    /// Reports members whose linearizable read returned a lower revision than an earlier read at another member. A
    /// member is named as faulty only if its revision was lower than those of a majority: during writes, a healthy
    /// member's revision can be lower than that of one faulty member, because the rest can catch up with that
    /// member between two reads.
    /// </summary>
    private static Symptom? OfReads(ExaminedCluster cluster, List<MemberReading> serving) =>
        Difference(
            cluster,
            "in linearizable reads one after the other, the revision is",
            Sides(serving, static reading => reading.LowerThan.Count > 0 ? "lower than before" : "the highest"),
            mayName: serving.TrueForAll(reading =>
                reading.LowerThan.Count == 0 || IsMajority(cluster, reading.LowerThan)
            )
        );

    private static Symptom? OfCompactions(ExaminedCluster cluster) =>
        Difference(
            cluster,
            "the last compaction is at revision",
            Sides(cluster.Compared.Where(static reading => reading.OddCompaction is not null), static reading =>
                Invariant($"{reading.OddCompaction}")
            )
        );

    private static Symptom? OfHashes(ExaminedCluster cluster)
    {
        var hashed = cluster.Compared.Where(static reading => reading.Hash is not null).ToList();
        if (hashed is not [var first, ..])
            return null;
        var what = Invariant($"at revision {first.Hash!.HashRevision}, the hash of the keys is");
        return Difference(cluster, what, Sides(hashed, static reading => Invariant($"{reading.Hash!.Hash}")));
    }

    private static Symptom? OfUsers(ExaminedCluster cluster, List<MemberReading> serving) =>
        Difference(
            cluster,
            "the revision of users and roles is",
            serving.Exists(static reading => reading.AreUsersChanging)
                ? null
                : Sides(serving.Where(static reading => reading.AuthRevision is not null), static reading =>
                    Invariant($"{reading.AuthRevision}")
                )
        );

    /// <summary>Reports what the members have found by comparing their digests, in a store of any size.</summary>
    private static Symptom? OfDigests(ExaminedCluster cluster)
    {
        var members = cluster.Members.Select(static member => member.Member).ToList();
        // A suspended member has a finding of its own.
        var reported =
            from reading in cluster.Compared
            where reading.Conditions.Suspension is null
            from sample in reading.Metrics?.All("kvstore_peer_data_differs") ?? []
            join one in members on reading.Id equals one.ID
            join other in members on sample.Id("Remote") equals other.ID
            select (One: one, Other: other, Differs: sample.Value > 0);
        var pairs = reported
            .SelectMany(static pair => new[] { pair, pair with { One = pair.Other, Other = pair.One } })
            .ToList();
        var differing = pairs.FindAll(static pair => pair.Differs);
        if (differing.Count == 0)
            return null;
        var (odd, peer, _) = differing.FirstOrDefault(pair => IsOutvoted(pair.One, pair.Other), differing[0]);
        var evidence = $"{cluster.NameOf(odd.ID)} and {cluster.NameOf(peer.ID)} have applied different changes";
        return Difference(cluster, evidence, IsOutvoted(odd, peer) ? odd : null);

        bool IsOutvoted(Member member, Member by) => AgreesWithMajority(by) && !AgreesWithMajority(member);

        bool AgreesWithMajority(Member member)
        {
            var agreeing = pairs.Where(pair => pair.One.ID == member.ID && !pair.Differs);
            return IsMajority(cluster, [member.ID, .. agreeing.Select(static pair => pair.Other.ID)]);
        }
    }

    /// <summary>
    /// Finds learners that name the leader of an old term. A learner of etcd that is cut off never stands for election,
    /// so it keeps naming that leader.
    /// </summary>
    private static IEnumerable<Symptom> OfLearners(ExaminedCluster cluster, List<MemberReading> serving) =>
        from current in serving.Take(1)
        from learner in cluster.Compared
        where learner.Status is { IsLearner: true, Leader: not 0 } && learner.Status.RaftTerm < current.Status!.RaftTerm
        select new Symptom(
            Ailment.MemberBehind,
            Severity.Warning,
            cluster.NameOf(learner),
            $"follows {Leadership(cluster, learner.Status!)}, and the others {Leadership(cluster, current.Status!)}.",
            "Check the network between it and the leader."
        );

    /// <summary>
    /// Groups the readings by the text that `fact` returns for each, largest group first. Null if all have the same
    /// text.
    /// </summary>
    private static List<IGrouping<string, MemberReading>>? Sides(
        IEnumerable<MemberReading> readings,
        Func<MemberReading, string> fact
    )
    {
        var sides = readings
            .GroupBy(fact)
            .OrderByDescending(static side => side.DistinctBy(static reading => reading.Id).Count())
            .ToList();
        return sides.Count > 1 ? sides : null;
    }

    private static Symptom? Difference(
        ExaminedCluster cluster,
        string what,
        List<IGrouping<string, MemberReading>>? sides,
        bool mayName = true
    )
    {
        if (sides is null)
            return null;
        var hasMajority = mayName && IsMajority(cluster, sides[0].Select(static reading => reading.Id!.Value));
        var odd = hasMajority
            ? cluster.Members.FirstOrDefault(member => sides[1].Any(reading => reading.Id == member.Member.ID))?.Member
            : null;
        return Difference(cluster, $"{what} {Describe(cluster, sides)}", odd);
    }

    private static Symptom Difference(ExaminedCluster cluster, string evidence, Member? odd)
    {
        if (odd is null)
        {
            return new(
                Ailment.MembersDiffer,
                Severity.Critical,
                Member: null,
                $"The members have different data: {evidence}.",
                $"No majority is known to agree. Stop the writers, and run `kvctl doctor --hash`. If that names no member, save a snapshot of each member with `kvctl snapshot save FILE`. Then {cluster.Advice.Recover}"
            );
        }

        return new(
            Ailment.MembersDiffer,
            Severity.Critical,
            cluster.NameOf(odd.ID),
            $"has other data than the majority: {evidence}.",
            $"Stop it and keep a copy of its data, which may have writes that the others lack. Then {cluster.Advice.Rejoin(odd)}"
        );
    }

    private static bool IsMajority(ExaminedCluster cluster, IEnumerable<ulong> members)
    {
        var voters = cluster
            .Members.Where(static member => !member.Member.IsLearner)
            .Select(static member => member.Member.ID)
            .ToList();
        return voters.Intersect(members).Count() > voters.Count / 2;
    }

    private static string Describe(ExaminedCluster cluster, List<IGrouping<string, MemberReading>> sides) =>
        string.Join(
            "; ",
            sides.Select(side => $"{side.Key} on {string.Join(", ", side.Select(reading => NameOf(cluster, reading)))}")
        );

    private static string NameOf(ExaminedCluster cluster, MemberReading reading) =>
        cluster.Compared.Count(other => other.Id == reading.Id) > 1 ? reading.Name.Text : cluster.NameOf(reading);

    private static string Leadership(ExaminedCluster cluster, StatusResponse status) =>
        Invariant($"{cluster.NameOf(status.Leader)} in term {status.RaftTerm}");

    /// <summary>
    /// The member list as comparable text. It omits names and client URLs, which members publish again at each start.
    /// </summary>
    private static string ListOf(IEnumerable<Member> members) =>
        string.Join(
            ' ',
            members
                .OrderBy(static member => member.ID)
                .Select(static member =>
                    $"{member.ID:x}={string.Join(',', member.PeerURLs.Order(StringComparer.Ordinal))}{(member.IsLearner ? "(learner)" : "")}"
                )
        );
}
