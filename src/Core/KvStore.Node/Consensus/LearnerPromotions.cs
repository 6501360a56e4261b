using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Promotes the learners whose member records have AutoPromote set. The records are replicated, so any leader can do
/// this, even if the command that added the learner was interrupted. Owned by the Consensus lane, which calls it once
/// per tick.
/// </summary>
internal sealed class LearnerPromotions(NodeOptions options, RaftCore raft, MemberId self)
{
    /// <summary>
    /// After this many failed leadership transfers, a leader that is being replaced proposes its own removal instead
    /// (RAFT-16).
    /// </summary>
    private const int HandOversMax = 3;

    private readonly Dictionary<MemberId, int> _healthyTicks = [];
    private int _handOvers;

    /// <summary>
    /// The promotion to propose now, or null. If raft refuses it because an earlier change is not applied, the next
    /// call returns it again.
    /// </summary>
    public MembershipRequest? Next(MemberTable members)
    {
        if (raft.Role != RaftRole.Leader)
        {
            _handOvers = 0;
            _healthyTicks.Clear();
        }

        if (raft.Role != RaftRole.Leader || raft.IsTransferring || raft.Membership.IsJoint)
            return null;
        foreach (var member in members.Members)
        {
            if (!member.IsLearner || !member.AutoPromote || !member.IsStarted)
                continue;
            // The learner must be healthy for an election timeout: one that has just started, or has run out of room
            // for its data, needs a few ticks to report that it is sick.
            var health = ClusterHealth.Of(raft, self)!;
            _healthyTicks[member.Id] = health.IsActive(member.Id)
                ? Math.Min(_healthyTicks.GetValueOrDefault(member.Id) + 1, options.ElectionTicks)
                : 0;
            if (_healthyTicks[member.Id] < options.ElectionTicks)
                continue;
            var promotion = MembershipQueue.WithReplaced(
                new MembershipRequest { Kind = MembershipRequestKind.Promote, Member = member.Id },
                members
            );
            var isBehind = health.Lag(member.Id) > options.AutoPromoteLagEntriesMax;
            if (isBehind || MembershipRules.Check(promotion, members, health, options) is not null)
                continue;
            return promotion.Replaces == self && TryHandOver() ? null : promotion;
        }

        return null;
    }

    /// <summary>
    /// Starts a leadership transfer before a promotion that would remove this leader; false if none was started.
    /// Proposals then wait for the new leader, instead of being forwarded to a removed leader that refuses them. The
    /// new leader makes the promotion.
    /// </summary>
    private bool TryHandOver()
    {
        if (
            _handOvers == HandOversMax
            || raft.Successor is not { IsNone: false } next
            || !raft.TransferLeadership(next)
        )
            return false;
        _handOvers++;
        return true;
    }
}
