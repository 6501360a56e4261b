using KvStore.Node;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// An operator who adds learners, promotes and removes members, and replaces one by another (a joint change, which the
/// leader makes by itself), by chance and while everything else fails. A member that was removed is switched off some
/// time after a leader that stays knows of it, and for good.
/// </summary>
internal sealed class MembershipFaults(NodeRun run)
{
    /// <summary>Disks that may come in addition to the founders'.</summary>
    private const int AddedMax = 3;

    private const ulong FirstAdded = 101;

    /// <summary>
    /// A change without an answer after so long was lost with its leader: later than a member ends the waiting of what
    /// it holds.
    /// </summary>
    private static readonly TimeSpan AnsweredWithin = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan LookAgain = TimeSpan.FromMilliseconds(500);

    private readonly Dictionary<RequestId, Action> _asked = [];
    private readonly HashSet<MemberId> _removed = [];
    private ulong _added;
    private int _joining;
    private Instant _lastAsked;

    /// <summary>
    /// When the last change was asked for, or was seen to be under way: until it has settled, nobody outside can say
    /// who the voters are.
    /// </summary>
    public Instant LastChange { get; private set; }

    private SimulatedWorld World => run.World;

    public bool WasRemoved(MemberId member) => _removed.Contains(member);

    /// <summary>False when the reply is not to an operator.</summary>
    public bool OnReply(RequestId request, in Reply reply)
    {
        if (!_asked.Remove(request, out var done))
            return false;
        World.Note($"change {request} answered: {reply.Error}");
        if (reply.Error is null)
            done();
        return true;
    }

    public void Change()
    {
        if (run.Leader is not { } leader)
            return;
        var members = leader.Node!.Status.Members;
        if (
            members.FirstOrDefault(static member => member.IsReadReplica) is { } replica
            && run.Sites.DrawReplica()
            && run.Sites.DrawReplica()
        )
        {
            if (run.Sites.DrawReplica())
                Ask(leader, MembershipRequestKind.Adopt, replica.Id, "made a plain learner", static () => { });
            else
                Ask(
                    leader,
                    MembershipRequestKind.Promote,
                    replica.Id,
                    "promoted after it was a read replica",
                    static () => { }
                );
            return;
        }

        var learner = members.FirstOrDefault(static member => member is { IsLearner: true, IsReadReplica: false });
        var voters = members.Count(static member => !member.IsLearner);
        if (learner is not null && World.Chance.Chance(2, 3))
            Ask(leader, MembershipRequestKind.Promote, learner.Id, "promoted", static () => { });
        else if (voters > 3 || (learner is not null && World.Chance.Chance(1, 4)))
            Remove(leader, members.ElementAt(World.Chance.Below(members.Count)).Id);
        else if (learner is null && _added < AddedMax)
            Add(leader, members.Where(static member => !member.IsLearner).ToList());
    }

    /// <summary>
    /// Nothing is left in the middle: no answer that may still let a process join, no process that is about to, no
    /// joint membership, and no member that runs waits for its promotion.
    /// </summary>
    public bool IsDone =>
        _joining == 0
        && (_asked.Count == 0 || World.Now >= _lastAsked + AnsweredWithin)
        && run.Active.All(member =>
            member is { IsUp: true, Node.Status: var status }
            && status.Members.All(info =>
                info.Stage == MemberStage.Settled
                && !(info is { IsLearner: true, AutoPromote: true } && info.Id == status.Self)
            )
        );

    /// <summary>Switches off who was removed; from the beginning to the end of a run.</summary>
    public void Watch() => World.After(LookAgain, () =>
        {
            foreach (var member in run.Active)
            {
                if (member is not { IsUp: true, Node: { } node })
                    continue;
                // The leader may promote a learner automatically at any time.
                if (
                    node.Status.Members.Any(static info =>
                        info is { IsLearner: true, AutoPromote: true } || info.Stage != MemberStage.Settled
                    )
                )
                    LastChange = World.Now;
                // As kvctl's word: a leader that stays. In a cluster of one, the successor alone may still need the
                // vote of who goes.
                if (!node.Status.IsLeader || node.Status.RemovedMembers.Contains(node.Status.Self))
                    continue;
                foreach (var removed in node.Status.RemovedMembers)
                {
                    if (_removed.Add(removed))
                        World.After(World.Between(TimeSpan.Zero, TimeSpan.FromSeconds(3)), () => run.Retire(removed));
                }
            }

            Watch();
        });

    private void Add(NodeMember leader, List<Member> voters)
    {
        var id = new MemberId(FirstAdded + _added++);
        if (run.Sites.DrawReplica())
        {
            Ask(
                leader,
                MembershipRequestKind.AddLearner,
                id,
                "added as a read replica",
                () => Join(id),
                isReplica: true
            );
            return;
        }

        var replaces = World.Chance.Chance(1, 2) ? voters[World.Chance.Below(voters.Count)].Id : MemberId.None;
        Ask(
            leader,
            MembershipRequestKind.AddLearner,
            id,
            replaces.IsNone ? "added" : "added for another",
            () => Join(id),
            replaces
        );
    }

    private void Join(MemberId id)
    {
        _joining++;
        JoinWhenKnown(id);
    }

    /// <summary>A process that joins asks the members who they are, until one of them knows it.</summary>
    private void JoinWhenKnown(MemberId id) => World.After(World.Between(TimeSpan.Zero, LookAgain), () =>
        {
            foreach (var member in run.Active)
            {
                if (member is not { IsUp: true, Node.Status: var known } || known.Members.All(other => other.Id != id))
                    continue;
                run.Join(BootstrapPlan.Join(known.Cluster, id, known.Members));
                _joining--;
                return;
            }

            if (_removed.Contains(id))
                _joining--;
            else
                JoinWhenKnown(id);
        });

    private void Remove(NodeMember leader, MemberId member) =>
        Ask(
            leader,
            MembershipRequestKind.Remove,
            member,
            member == leader.Id ? "removed itself as leader" : "removed",
            static () => { }
        );

    private void Ask(
        NodeMember leader,
        MembershipRequestKind kind,
        MemberId member,
        string probe,
        Action done,
        MemberId replaces = default,
        bool isReplica = false
    )
    {
        var request = new RequestId(World.Chance.NextUInt64() | (1UL << 63));
        LastChange = _lastAsked = World.Now;
        World.Note($"{leader.Id} is asked: {kind} {member}");
        World.Sometimes("fault: membership change");
        _asked[request] = () =>
        {
            LastChange = World.Now;
            World.Sometimes("a member was " + probe);
            done();
        };
        leader.Process!.Run(() =>
            leader.Node!.TryAsk(
                request,
                new MembershipRequest
                {
                    Kind = kind,
                    Member = member,
                    PeerUrls = OddAddresses.Of(request, member),
                    AutoPromote = !replaces.IsNone,
                    Replaces = replaces,
                    IsReadReplica = isReplica,
                }
            )
        );
    }
}
