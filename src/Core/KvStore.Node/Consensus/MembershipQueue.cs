using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Checks the membership changes that clients request, here or at another member, and proposes them one at a time. A
/// change waits while raft cannot accept it, because an earlier change is not applied or there is no leader. Owned by
/// the Consensus lane.
/// </summary>
internal sealed class MembershipQueue(NodeOptions options, RaftCore raft, MemberId self, ConsensusLane lane)
{
    private readonly Queue<Waiting> _waiting = new();
    private readonly LearnerPromotions _promotions = new(options, raft, self);

    public void Add(RequestId request, MembershipRequest change, MemberTable members, Instant now)
    {
        if (Refusal(WithReplaced(change, members), members) is { } refusal)
            lane.Refused(request, refusal);
        else if (_waiting.Count >= options.MembershipChangesMax)
            lane.Refused(request, Overload.Membership.Error);
        else
            _waiting.Enqueue(new Waiting(request, change, default, now));
        Propose(members, now);
    }

    /// <summary>
    /// Adds a change that another member has received and checked. Its caller waits there, and gets an answer only if
    /// the change is applied.
    /// </summary>
    public void AddForPeer(ReadOnlyMemory<byte> entry, MemberTable members, Instant now)
    {
        if (_waiting.Count < options.MembershipChangesMax)
            _waiting.Enqueue(new Waiting(RequestId.None, null, entry, now));
        Propose(members, now);
    }

    /// <summary>Proposes waiting changes until raft refuses one, and refuses those that have waited too long.</summary>
    public void Propose(MemberTable members, Instant now)
    {
        while (_waiting.TryPeek(out var next))
        {
            if (next.Since + options.RequestTimeout < now)
            {
                Refuse(EtcdErrors.CallerDeadlineExceeded);
                continue;
            }

            // Wait during a joint membership: the leader soon leaves it by itself.
            if (raft.Membership.IsJoint)
                return;
            if (next.Change is null)
            {
                var isDropped = raft.Role == RaftRole.Leader && !MayBeMade(next.Entry, members);
                if (!isDropped && !IsTaken(raft.ProposeMembershipForPeer(next.Entry)))
                    return;
                _waiting.Dequeue();
                continue;
            }

            // Check the change against the current members: earlier changes may have been applied since it was
            // requested.
            var change = WithReplaced(next.Change, members);
            if (Refusal(change, members) is { } refusal)
            {
                Refuse(refusal);
                continue;
            }

            var result = Propose(next.Request, change, members);
            if (result == ProposeResult.InvalidMembershipChange)
                Refuse(EtcdErrors.Unhealthy);
            else if (IsTaken(result))
                _waiting.Dequeue();
            else
                return;
        }
    }

    /// <summary>Proposes waiting changes. A leader also promotes a learner whose record asks for it.</summary>
    public void Tick(MemberTable members, Instant now)
    {
        Propose(members, now);
        if (_waiting.Count == 0 && _promotions.Next(members) is { } promotion)
            Propose(RequestId.None, promotion, members);
    }

    private ProposeResult Propose(RequestId request, MembershipRequest change, MemberTable members)
    {
        // The member table counts read replicas as learners. So raise the command's limit by the number of replicas;
        // zero means no limit.
        var learnersMax = change.IsReadReplica || change.IgnoresLearnerLimit ? 0 : options.LearnersMax;
        foreach (var member in members.Members)
            learnersMax += member.IsReadReplica && learnersMax is > 0 and < int.MaxValue ? 1 : 0;
        var command = MembershipCodec.Of(request, change, learnersMax);
        return raft.ProposeMembership(MembershipCodec.ToRaft(command), command.ToByteArray());
    }

    public void FailAll(EtcdError error)
    {
        while (_waiting.Count > 0)
            Refuse(error);
    }

    /// <summary>
    /// If a learner that replaces a voter is promoted, the same change removes that voter, whichever rpc requested the
    /// promotion.
    /// </summary>
    public static MembershipRequest WithReplaced(MembershipRequest change, MemberTable members)
    {
        if (change.Kind != MembershipRequestKind.Promote || members.Find(change.Member) is not { } learner)
            return change;
        var replaced = members.Find(learner.Replaces);
        return replaced is { IsLearner: false } ? change with { Replaces = replaced.Id } : change;
    }

    /// <summary>
    /// True if a change from a peer is still valid. The peer checked it, but another change may have been made since
    /// then. An invalid change is dropped, as in etcd, and its caller gets no answer.
    /// </summary>
    private bool MayBeMade(ReadOnlyMemory<byte> entry, MemberTable members) =>
        MembershipCodec.TryDecode(entry.Span) is { } change && Refusal(WithReplaced(change, members), members) is null;

    private static bool IsTaken(ProposeResult result) => result is ProposeResult.Accepted or ProposeResult.Forwarded;

    private EtcdError? Refusal(MembershipRequest change, MemberTable members) =>
        MembershipRules.Check(
            change,
            members,
            ClusterHealth.Of(raft, self, change.Active) ?? ClusterHealth.OfAnswers(change.Active, members),
            options
        );

    /// <summary>
    /// Removes the first change and refuses its request. A change from a peer has no request here; its caller has a
    /// timeout of its own.
    /// </summary>
    private void Refuse(EtcdError error)
    {
        if (_waiting.Dequeue() is { Change: not null } ended)
            lane.Refused(ended.Request, error);
    }

    /// <summary>A change that was requested here (Change), or a peer's encoded change (Entry).</summary>
    private readonly record struct Waiting(
        RequestId Request,
        MembershipRequest? Change,
        ReadOnlyMemory<byte> Entry,
        Instant Since
    );
}
