using System.Linq;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;
using static KvStore.Node.StartDecision;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Node;

/// <summary>
/// Decides whether a member without data founds a cluster, starts as a member that has never run, replaces its old
/// member, waits, or is refused (ADR 0074). --initial-cluster-state says which of these the member may try, and the
/// same fence holds in every state (ADR 0077). Pure.
/// </summary>
/// <remarks>
/// An ID that has voted or acknowledged entries must never start again without them (C8). A member stores the ID of a
/// peer's directory before it listens to that peer, so the members that kept their data know who has run.
/// </remarks>
public static class StartRules
{
    public static StartDecision Decide(StartFacts facts, Fence? stored)
    {
        if (facts.Peers.FirstOrDefault(static peer => peer.Kind == Kind.OlderRelease) is { } older)
            return BesideOlderRelease(older, facts, stored);

        var wish = facts.State switch
        {
            InitialState.New => new Start(facts.Founding!),
            InitialState.Existing => Join(facts),
            _ => FoundJoinOrReplace(facts),
        };
        if (PlanToJudge(wish, facts) is not { } plan)
            return wish;
        if (FenceRules.OfEmpty(facts, plan, stored) is { } fence)
            return BehindFence(wish, fence, facts, isRaisedNow: !ReferenceEquals(fence, stored)) with { Fence = fence };
        // If all members have lost their data, no peer objects. Only the record then shows that this ID has run.
        if (wish is Start { Plan.IsFounder: true } && facts.FoundingRecord is { } record)
            return new Refuse(FenceReasons.FoundedBefore(plan.Self, facts.DataDirectory, record));
        // If the cluster lists this member with a name, the member has probably run before, so refuse the join. Raise
        // no fence, because a founding member has its name before it has ever run.
        var hasName = plan.Members.Any(member => member.Id == plan.Self && member.IsStarted);
        return facts.State == InitialState.Existing && hasName
            ? new Refuse(FenceReasons.DataIsGoneOrNeverRan(plan.Self, facts.DataDirectory))
            : wish;
    }

    /// <summary>
    /// The release alone raises no fence. But lost data does, whatever the peers run: they may be down for their
    /// upgrade at the next start.
    /// </summary>
    private static StartDecision BesideOlderRelease(AskedPeer older, StartFacts facts, Fence? stored)
    {
        var reason = PeerReleases.TooOld($"member {older.Name}");
        StartDecision refusal = facts.State == InitialState.Auto ? new Wait(reason) : new Refuse(reason);
        return facts.Founding is { } own && facts.Peers.Any(peer => peer.KnowsThatItRan(own.Self))
            ? refusal with
            {
                Fence = FenceRules.OfEmpty(facts, own, stored),
            }
            : refusal;
    }

    /// <summary>
    /// The plan that the fence rules must judge, or null. If the member does not start now, its founding plan may be
    /// judged instead. The fence then keeps a later process from founding a cluster beside the data that was seen.
    /// </summary>
    private static BootstrapPlan? PlanToJudge(StartDecision wish, StartFacts facts)
    {
        if (wish is Start start)
            return start.Plan;
        var seesEtcd = facts.Peers.Any(static peer => peer.Kind == Kind.Etcd);
        return facts.State == InitialState.Auto || seesEtcd ? facts.Founding : null;
    }

    private static StartDecision BehindFence(StartDecision wish, Fence fence, StartFacts facts, bool isRaisedNow)
    {
        var reason = FenceReasons.Describe(fence, facts.DataDirectory);
        if (facts.State == InitialState.Auto)
        {
            // Only the fence explains why a process that has seen no data waits for members that its flags do not list.
            if (wish is Wait wait && !facts.HasSeenData)
                return wait with { Reason = $"{wait.Reason}. Earlier: {reason}" };
            return wish is Start ? new Wait(reason) : wish;
        }

        // Members that were emptied one by one wait for each other. If they exited, none would get an answer.
        var hasCompany = facts.Peers.Any(peer => peer.Report.Cluster == fence.Cluster);
        var silent = facts.Peers.Where(static peer => peer.Kind == Kind.Silent).Select(static peer => peer.Name);
        // Another cluster may be about to be replaced member by member, with no supervisor to restart this process.
        var waits = fence.Kind == FenceKind.OtherCluster || (hasCompany && !isRaisedNow);
        if (facts.State == InitialState.New && waits)
            return new Wait(isRaisedNow ? reason : $"{WaitReasons.SilentPeers(silent)}. Earlier: {reason}");
        return FenceRules.IsRemoved(new MemberId(fence.Member), history: 0, facts.Peers)
            ? new Refuse(FenceReasons.Removed, IsRemoved: true)
            : new Refuse(reason);
    }

    /// <summary>As in etcd, --initial-cluster must list exactly the members of the cluster.</summary>
    private static StartDecision Join(StartFacts facts)
    {
        var given = facts.Founding!.Members;
        // An answer may be from a member that has not yet applied the addition of this member.
        var usable = facts.Peers.Where(peer =>
            peer.HasLog && (facts.IsOverdue || peer.Report.Members.Count == given.Count)
        );
        if (usable.MaxBy(static peer => peer.Report.Applied)?.Report is not { } source)
            return facts.IsOverdue ? new Refuse(JoinErrors.NoAnswer(facts.Peers)) : new Wait(WaitReasons.Asking);
        if (source.Members.Count != given.Count)
            return new Refuse(JoinErrors.CountDiffers(source.Members.Count, given.Count));

        var self = MemberId.None;
        var members = source.Members.Select(Member.Of).ToList();
        foreach (var member in members)
        {
            var name = Replacements.OwnerOf(MemberIdentity.Ordered(member.PeerUrls), given)?.Name;
            if (name is null && !facts.Resolved.TryGetValue(member.Id, out name))
                return new Resolve(member);
            if (name is null)
                return new Refuse(JoinErrors.Unmatched(member));
            if (name == facts.Name)
                self = member.Id;
        }

        return self.IsNone
            ? new Refuse(JoinErrors.NotAdded(facts.Name))
            : new Start(BootstrapPlan.Join(new ClusterId(source.Cluster), self, members));
    }

    private static StartDecision FoundJoinOrReplace(StartFacts facts)
    {
        var withLog = facts.Peers.Where(static peer => peer.HasLog).ToList();
        if (withLog.Count == 0)
            return DecideAmongEmptyMembers(facts);
        if (Differ(withLog, static report => report.Cluster) || Differ(withLog, static report => report.History))
            return new Wait(WaitReasons.SeveralClusters(withLog));

        var source = withLog.MaxBy(static peer => (peer.Report.Leads, peer.Report.Applied))!;
        var leader = source.Report.Leads ? source : null;
        var members = source.Report.Members.Select(Member.Of).ToList();
        var own = Replacements.OwnerOf(facts.PeerUrls, members);
        var successor = Replacements.SuccessorAt(facts.PeerUrls, members);
        if (own is { IsStarted: true } && own.Name != facts.Name)
            return new Wait(WaitReasons.OtherName(own));
        if (own is not null && successor is null && HasNeverRun(own, members, facts))
            return new Start(PlanFor(own, members, new ClusterId(source.Report.Cluster), facts));
        if (leader is null)
            return new Wait(WhyNoLeader(members, facts));
        if (own is null)
            return successor is null ? new Wait(WaitReasons.NotAMember(facts)) : new Replace(leader, MemberId.None);

        var active = leader.Report.Active.Select(static id => new MemberId(id)).ToHashSet();
        if (Replacements.Obstacle(own, members, active) is { } obstacle)
            return new Wait(obstacle, IsOldMemberSilent: !active.Contains(own.Id));
        return facts.OldMemberSilentFor < facts.ReplaceAfter
            ? new Wait(WaitReasons.GracePeriod(own, facts.ReplaceAfter), IsOldMemberSilent: true)
            : new Replace(leader, own.Id);
    }

    private static StartDecision DecideAmongEmptyMembers(StartFacts facts)
    {
        if (FoundingObstacle(facts) is { } obstacle)
            return new Wait(WaitReasons.NoMajority(facts.Name, facts.Peers, obstacle));
        return facts.IsQuiet ? new Start(facts.Founding!) : new Wait(WaitReasons.Listening);
    }

    /// <summary>
    /// Null if this is a first installation: every member answers, none has or has seen any data, and all agree. A
    /// member that has just founded counts as empty, because one of the founders is always the first.
    /// </summary>
    private static string? FoundingObstacle(StartFacts facts)
    {
        var peers = facts.Peers;
        if (facts.Founding is not { } founding || peers.Any(static peer => peer.MayHaveData))
            return "";
        if (facts.HasSeenData || peers.Any(static peer => peer.Report.HasSeenData))
            return WaitReasons.DataWasSeen;
        var anyPeerForbids = peers.Any(static peer => peer.Report is { Kind: Kind.Empty, AllowsFounding: false });
        if (!facts.AllowsFounding || anyPeerForbids)
            return WaitReasons.FoundingIsNotAllowed;
        if (peers.Any(static peer => peer.Kind == Kind.Silent))
            return WaitReasons.FoundingNeedsAll;
        var agree = peers.All(peer =>
            peer.Report.Cluster == founding.Cluster.Value
            && peer.Report.Member == Replacements.OwnerOf(peer.Urls, founding.Members)?.Id.Value
        );
        return agree ? null : WaitReasons.FoundersDisagree;
    }

    /// <summary>
    /// True if it is certain that no vote and no acknowledgement of this member's ID counts anywhere.
    /// </summary>
    private static bool HasNeverRun(Member own, List<Member> members, StartFacts facts)
    {
        if (facts.Peers.Any(peer => peer.KnowsThatItRan(own.Id)))
            return false;
        var hasLeader = facts.Peers.Any(static peer => peer.Report.Leads);
        // A learner has no vote, and only the current leader remembers what a learner has acknowledged.
        if (own.IsLearner && hasLeader)
            return true;

        var others = members.Where(member => member.Id != own.Id).Select(member => AnswerOf(member, facts)).ToList();
        if (others.Exists(static other => other.Kind == Kind.Silent))
            return false;
        // An empty member may have forgotten this one, and with it entries that the two had committed. That does no
        // harm if the other members have a leader, which has every committed entry, or if the cluster is being founded.
        return others.TrueForAll(static other => other.HasLog) || hasLeader || FoundingObstacle(facts) is null;
    }

    /// <summary>
    /// A founding member writes the founding entries itself, because no leader may exist without its vote.
    /// </summary>
    private static BootstrapPlan PlanFor(Member own, List<Member> members, ClusterId cluster, StartFacts facts) =>
        facts.Founding is { } founding && founding.Cluster == cluster && founding.Self == own.Id
            ? founding
            : BootstrapPlan.Join(cluster, own.Id, members);

    private static string WhyNoLeader(List<Member> members, StartFacts facts)
    {
        var voters = members.FindAll(static member => !member.IsLearner);
        var others = voters
            .Where(voter => !voter.PeerUrls.SequenceEqual(facts.PeerUrls))
            .Select(voter => AnswerOf(voter, facts))
            .ToList();
        return others.Count(static other => other.HasLog) > voters.Count / 2
            ? WaitReasons.NoLeader
            : WaitReasons.NoMajority(facts.Name, others, FoundingObstacle(facts) ?? "");
    }

    /// <summary>The member counts as silent if another member with data answers at its address.</summary>
    private static AskedPeer AnswerOf(Member member, StartFacts facts)
    {
        var peer = facts.Peers.FirstOrDefault(peer => peer.Urls.SequenceEqual(member.PeerUrls));
        return peer is not null && (!peer.HasLog || peer.Report.Member == member.Id.Value)
            ? peer
            : new AskedPeer(WaitReasons.NameOf(member), member.PeerUrls, new MemberReport());
    }

    /// <summary>Ignores an ID of 0, which is not known yet.</summary>
    private static bool Differ(List<AskedPeer> peers, Func<MemberReport, ulong> id) =>
        peers.Select(peer => id(peer.Report)).Where(static known => known != 0).Distinct().Count() > 1;
}
