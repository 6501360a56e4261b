using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Snapshots;

namespace KvStore.StateMachine;

/// <summary>
/// The current and the removed members. Removed ids are kept for ever. So a member that returns with old data learns
/// that it was removed (C1), and no new member gets its id (C2). In a joint membership, each member's stage shows in
/// which set it votes, so the change continues after a restart. Immutable; any thread may read it.
/// </summary>
public sealed class MemberTable
{
    public static readonly MemberTable Empty = new([], []);

    private readonly SortedDictionary<MemberId, Member> _members;
    private readonly SortedSet<MemberId> _removed;

    public MemberTable(IEnumerable<Member> members, IEnumerable<MemberId> removed)
    {
        _members = [];
        foreach (var member in members)
            _members.Add(member.Id, member);
        _removed = [.. removed];
        Check.That(!_removed.Overlaps(_members.Keys), "a removed member is not a current member");
    }

    /// <summary>
    /// Reads the table from a store that no state machine uses, such as a snapshot that is being received.
    /// </summary>
    public static MemberTable Load(IOrderedStore store) => ClusterRecords.LoadMembers(store);

    /// <summary>
    /// Writes the first members and the cluster id to a store without members, to start a cluster (C4, C11).
    /// </summary>
    public static void Found(
        StoreBatch batch,
        ClusterId cluster,
        IReadOnlyList<Member> members,
        IReadOnlyCollection<MemberId> removed
    )
    {
        ClusterRecords.PutClusterId(batch, cluster);
        ClusterRecords.PutChanges(batch, Empty, new MemberTable(members, [.. removed]));
    }

    /// <summary>Writes the current and the removed members to a store without members.</summary>
    public void WriteAll(StoreBatch batch) => ClusterRecords.PutChanges(batch, Empty, this);

    /// <summary>Sorted by id.</summary>
    public IReadOnlyCollection<Member> Members => _members.Values;

    public IReadOnlyCollection<MemberId> Removed => _removed;

    /// <summary>True during a change with more than one step. It must be completed before any other change.</summary>
    public bool IsJoint
    {
        get
        {
            foreach (var member in _members.Values)
            {
                if (member.Stage != MemberStage.Settled)
                    return true;
            }

            return false;
        }
    }

    public bool IsRemoved(MemberId member) => _removed.Contains(member);

    public Member? Find(MemberId member) => _members.GetValueOrDefault(member);

    /// <summary>
    /// Applies all steps of a membership change, or none of them and returns the error. The function is pure, so all
    /// members get the same result, and the proposer can check a change first.
    /// </summary>
    public EtcdError? TryChange(MembershipCommand change, out MemberTable changed)
    {
        changed = this;
        if (IsJoint && !change.Forced)
            return EtcdErrors.Unhealthy;
        var next = new MemberTable(_members.Values, _removed);
        next.Settle();
        foreach (var step in change.Steps)
        {
            if (step.Member is not { Id: > 0 } || !Enum.IsDefined(step.Kind))
                return EtcdErrors.MalformedRequest;
            if (next.Refusal(step, change.LearnersMax) is { } error)
                return error;
            next.ApplyStep(step, change.Joint);
        }

        changed = next;
        return null;
    }

    /// <summary>
    /// Ends the joint membership: removes the leaving members. Returns the same table if the membership is not joint.
    /// </summary>
    public MemberTable LeaveJoint()
    {
        if (!IsJoint)
            return this;
        var next = new MemberTable(_members.Values, _removed);
        foreach (var member in _members.Values)
        {
            if (member.Stage == MemberStage.Leaving)
                next.Forget(member.Id);
        }

        next.Settle();
        return next;
    }

    internal MemberTable With(Member member)
    {
        var next = new MemberTable(_members.Values, _removed);
        next._members[member.Id] = member;
        return next;
    }

    private EtcdError? Refusal(MembershipStep step, uint learnersMax)
    {
        var id = new MemberId(step.Member.Id);
        if (_removed.Contains(id))
            return EtcdErrors.MemberNotFound;
        var known = _members.GetValueOrDefault(id);
        switch (step.Kind)
        {
            case MembershipStep.Types.Kind.AddVoter or MembershipStep.Types.Kind.AddLearner:
                // Report duplicate peer URLs before a duplicate id. Earlier releases derive the id from the URLs and
                // the time, so equal URLs are the real cause.
                if (HasUrlOf(step.Member))
                    return EtcdErrors.PeerUrlExists;
                if (known is not null)
                    return EtcdErrors.MemberExists;
                if (RefusalToReplace(step.Member, id) is { } notReplaced)
                    return notReplaced;
                var learners =
                    step.Kind == MembershipStep.Types.Kind.AddLearner && learnersMax > 0 ? LearnerCount() + 1 : 0;
                return learners > learnersMax ? EtcdErrors.TooManyLearners : null;
            case MembershipStep.Types.Kind.Promote:
                if (known is null)
                    return EtcdErrors.MemberNotFound;
                return known.IsLearner ? null : EtcdErrors.MemberNotLearner;
            case MembershipStep.Types.Kind.Update:
                if (known is null)
                    return EtcdErrors.MemberNotFound;
                return HasUrlOf(step.Member, except: id) ? EtcdErrors.PeerUrlExists : null;
            case MembershipStep.Types.Kind.Adopt:
                if (known is null)
                    return EtcdErrors.MemberNotFound;
                return known.IsLearner ? RefusalToReplace(step.Member, id) : EtcdErrors.MemberNotLearner;
            default:
                if (known is null)
                    return EtcdErrors.MemberNotFound;
                // A cluster without voters could never decide anything again. In etcd, such a change stops all members.
                return !known.IsLearner && VoterCount() == 1 ? EtcdErrors.MemberNotEnoughStarted : null;
        }
    }

    /// <summary>
    /// Checks a learner's request to replace a voter. Only one learner at a time may replace each voter.
    /// </summary>
    private EtcdError? RefusalToReplace(MemberRecord record, MemberId by)
    {
        if (record.Replaces == 0)
            return null;
        if (!_members.TryGetValue(new MemberId(record.Replaces), out var replaced))
            return EtcdErrors.MemberNotFound;
        if (replaced.IsLearner)
            return KvStoreErrors.OnlyVotersAreReplaced;
        foreach (var member in _members.Values)
        {
            if (member.IsLearner && member.Id != by && member.Replaces == replaced.Id)
                return KvStoreErrors.ReplacementUnderWay;
        }

        return null;
    }

    /// <summary>
    /// Applies one change of a member. In a joint change, an added or removed voter is only marked as Joining or
    /// Leaving, so that both sets of voters stay known.
    /// </summary>
    private void ApplyStep(MembershipStep step, bool joint)
    {
        var id = new MemberId(step.Member.Id);
        switch (step.Kind)
        {
            case MembershipStep.Types.Kind.AddVoter:
                _members[id] = Member.Of(step.Member) with
                {
                    IsLearner = false,
                    Stage = joint ? MemberStage.Joining : MemberStage.Settled,
                };
                break;
            case MembershipStep.Types.Kind.AddLearner:
                _members[id] = Member.Of(step.Member) with { IsLearner = true, Stage = MemberStage.Settled };
                break;
            case MembershipStep.Types.Kind.Promote:
                _members[id] = _members[id] with
                {
                    IsLearner = false,
                    IsReadReplica = false,
                    Stage = joint ? MemberStage.Joining : MemberStage.Settled,
                };
                break;
            case MembershipStep.Types.Kind.Update:
                _members[id] = _members[id] with { PeerUrls = [.. step.Member.PeerUrls] };
                break;
            case MembershipStep.Types.Kind.Adopt:
                _members[id] = _members[id] with
                {
                    AutoPromote = step.Member.AutoPromote,
                    Replaces = new MemberId(step.Member.Replaces),
                    IsReadReplica = step.Member.IsReadReplica,
                };
                break;
            default:
                if (joint && !_members[id].IsLearner)
                    _members[id] = _members[id] with { Stage = MemberStage.Leaving };
                else
                    Forget(id);
                break;
        }
    }

    private void Forget(MemberId id)
    {
        _members.Remove(id);
        _removed.Add(id);
    }

    private void Settle()
    {
        foreach (var member in (Member[])[.. _members.Values])
        {
            if (member.Stage != MemberStage.Settled)
                _members[member.Id] = member with { Stage = MemberStage.Settled };
        }
    }

    private bool HasUrlOf(MemberRecord record, MemberId except = default)
    {
        foreach (var member in _members.Values)
        {
            if (member.Id == except)
                continue;
            foreach (var url in record.PeerUrls)
            {
                if (Array.IndexOf([.. member.PeerUrls], url) >= 0)
                    return true;
            }
        }

        return false;
    }

    private int LearnerCount()
    {
        var count = 0;
        foreach (var member in _members.Values)
            count += member.IsLearner ? 1 : 0;
        return count;
    }

    private int VoterCount() => _members.Count - LearnerCount();
}
