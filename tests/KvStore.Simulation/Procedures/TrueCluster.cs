using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// The ground truth about one cluster: the members that were founded, recovered or restored together, and those added
/// to them. Membership follows from what the operator did, never from IDs: two such clusters may have the same cluster
/// ID and the same member IDs.
/// </summary>
internal sealed class TrueCluster(SimulatedWorld world, string name, IEnumerable<AcknowledgedWrite> inherited)
{
    private readonly List<InstalledMember> _members = [];
    private readonly List<AcknowledgedWrite> _inherited = [.. inherited];
    private readonly List<InstalledMember> _successors = [];
    private NodeStatus? _newest;

    public string Name => name;

    public StateChecks States { get; } = new(world);

    /// <summary>The writes that this cluster has acknowledged.</summary>
    public List<AcknowledgedWrite> Writes { get; } = [];

    /// <summary>When the latest of <see cref="Writes"/> was sent.</summary>
    public Instant LastServed { get; set; }

    /// <summary>
    /// The highest revision at which a new cluster was forked from a member's data. That data may include uncommitted
    /// entries. The archive then considers this cluster's backup incomplete until this cluster reaches the same
    /// revision.
    /// </summary>
    public Revision HighestBranch { get; private set; }

    /// <summary>
    /// The history ID: the random ID that the members choose for this incarnation of the cluster. Zero until a member
    /// knows it.
    /// </summary>
    public ulong History { get; private set; }

    /// <summary>
    /// A lost member that may keep the cluster from choosing its history ID (the random ID of its incarnation), or
    /// null. A leader that restarted before the ID was chosen proposes an ID only after it has heard from all members
    /// (ADR 0039).
    /// </summary>
    public Member? AwaitedForHistory =>
        History == 0 ? Listed.FirstOrDefault(listed => Remaining.All(member => member.Id != listed.Id)) : null;

    public LogIndex Applied => _newest?.AppliedIndex ?? LogIndex.Zero;

    /// <summary>The newest member list that any member has applied.</summary>
    public IReadOnlyCollection<Member> Listed => _newest?.Members ?? [];

    /// <summary>The members whose data directories still exist.</summary>
    public IEnumerable<InstalledMember> Remaining => _members.Where(static member => member.IsInstalled);

    public InstalledMember? Leader =>
        Remaining.FirstOrDefault(static member => member is { IsUp: true, Status.IsLeader: true });

    /// <summary>
    /// True if the remaining members can elect a leader. A member may not know yet of the last change of the voters, so
    /// the remaining members must also be a majority in each voter's own member list.
    /// </summary>
    public bool HasMajority =>
        IsMajorityOf(Listed)
        && Remaining.All(member => member.Status is not { IsVoter: true } own || IsMajorityOf(own.Members));

    /// <summary>
    /// True if all listed members follow one leader and have applied all its entries, and all removed members have
    /// exited.
    /// </summary>
    public bool HasConverged =>
        Leader?.Status is { } leader
        && leader.AppliedIndex == leader.LastIndex
        && Remaining.All(member =>
            HasRemoved(member)
                ? member.HasExited || !CanHearOfRemoval(member, leader.Self)
                : member is { IsUp: true, Status: { } own }
                    && own.Leader == leader.Self
                    && own.AppliedIndex == leader.AppliedIndex
        );

    public void Add(InstalledMember member) => _members.Add(member);

    /// <summary>
    /// Records that a member has left this cluster at a revision, and started a new cluster from its data.
    /// </summary>
    public void AddSuccessor(InstalledMember successor, Revision branch)
    {
        _successors.Add(successor);
        if (branch > HighestBranch)
            HighestBranch = branch;
    }

    public void Learn(NodeStatus status)
    {
        if (status.AppliedIndex >= Applied)
            _newest = status;
    }

    public void LearnHistory(InstalledMember member, ulong history)
    {
        if (History == 0)
            History = history;
        else if (history != 0 && history != History)
            world.Fail($"{member} has the history ID {history:x}, but other members of its cluster have {History:x}");
    }

    public bool HasRemoved(InstalledMember member) => _newest?.RemovedMembers.Contains(member.Id) == true;

    /// <summary>The writes that a copy of this cluster's data at a revision must contain.</summary>
    public IEnumerable<AcknowledgedWrite> WritesUpTo(Revision revision) =>
        _inherited.Concat(Writes).Where(write => write.Revision <= revision);

    /// <summary>Checks each member's final state. Call this when all clusters with a majority have converged.</summary>
    public void JudgeEnd(bool hasRivals)
    {
        foreach (var member in Remaining.Where(static member => member.IsUp))
        {
            if (HasRemoved(member))
                continue;
            if (HasMajority)
                MustHaveAllWrites(member);
            else if (!IsMajorityOf(Listed, countsPromotions: false))
                MustStayOut(member);
        }

        if (HasMajority && hasRivals)
            world.Sometimes("a majority worked beside members of another cluster");
    }

    public void MustHaveAllWrites(MvccView view, string owner)
    {
        foreach (var write in _inherited.Concat(Writes))
        {
            if (!view.TryGet(write.Key, Revision.Zero, out var version) || version.Modified.Main != write.Revision)
                world.Fail($"{owner} lacks the write that was acknowledged at revision {write.Revision}");
        }
    }

    public string Describe() =>
        $"{name}, {(HasMajority ? "with" : "without")} a majority: {string.Join(", ", Remaining.Select(static member => member.Describe()))}";

    /// <summary>
    /// A member can learn of its removal only if it knows the leader and the cluster's random history ID. A member that
    /// was removed before it had joined may know neither.
    /// </summary>
    private static bool CanHearOfRemoval(InstalledMember member, MemberId leader) =>
        member.Gate is { History: > 0 } && member.Status!.Members.Any(known => known.Id == leader);

    private bool IsMajorityOf(IReadOnlyCollection<Member> members, bool countsPromotions = true)
    {
        var voters = 0;
        var remaining = 0;
        foreach (var listed in members)
        {
            var member = _members.Find(member => member.Id == listed.Id);
            // The promotion of a lost learner may be committed, although no member has applied it yet.
            var mayBePromoted = countsPromotions && listed.AutoPromote && member is { IsInstalled: false };
            if (listed.IsLearner && !mayBePromoted)
                continue;
            voters++;
            remaining += member is { IsInstalled: true } ? 1 : 0;
        }

        return remaining > voters / 2;
    }

    private void MustHaveAllWrites(InstalledMember member)
    {
        using var view = member.Node!.OpenView();
        MustHaveAllWrites(view, member.ToString());
        world.Sometimes(_inherited.Count > 0 ? "inherited writes were found" : "acknowledged writes were found");
    }

    private void MustStayOut(InstalledMember member)
    {
        if (member.Status!.HasLeader)
            world.Fail($"{member} claims a leader, although its cluster is lost");
        world.Sometimes("a member of a lost cluster said that it has no leader");
        var knowsSuccessor = _successors.Exists(heir =>
            heir.IsUp && member.Status.Members.Any(known => known.Id == heir.Id)
        );
        if (!knowsSuccessor)
            return;
        if (member.Gate!.Serves)
            world.Fail($"{member} still serves its data, although its cluster is lost and a member has gone on alone");
        world.Sometimes("a straggler refused to serve");
    }
}
