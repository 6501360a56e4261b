using System.Linq;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Transfers the leadership to the healthy voter with the highest priority, if that is above this member's (ADR 0071).
/// It is slow to act, because each change of leader pauses writes briefly and extends all leases. A leader is
/// <i>unfit</i> if it is outvoted, if a CORRUPT alarm names it, or if its store is damaged while a member needs a
/// snapshot. It then sends no snapshots, so it ranks below every priority, and acts soon. Owned by the Consensus lane,
/// which calls it at each tick, in every role.
/// </summary>
internal sealed class PreferredLeader(
    NodeOptions options,
    RaftCore raft,
    IPeerNetwork network,
    PublishedStore store,
    PeerAgreements agreements,
    KnownDamage damage
)
{
    /// <summary>The successor must have been healthy for this many election timeouts in a row.</summary>
    private const int HealthyTimeouts = 10;

    private const int HealthyTimeoutsIfUnfit = 1;

    /// <summary>The backoff after a failed transfer doubles at most this many times, to about ten minutes.</summary>
    private const int BackoffDoublingsMax = 6;

    /// <summary>
    /// A member is passed over after a transfer to it has deposed this leader and elected nobody. The pause is
    /// multiplied by 4 at most this many times, from one minute to 17 hours.
    /// </summary>
    private const int BackoffStepsMax = 5;

    // The members to which a transfer has cost this member the leadership, and that it has not seen leading since. Such
    // a member may reach only this one, and no majority.
    private readonly Dictionary<MemberId, (int Failures, Instant Since)> _passedOver = [];

    private (MemberId Member, Instant Since) _candidate;

    // The last two samples of the commit index, and when to take the next. A successor must have reached the older one
    // (Due), which is at least half an election timeout old.
    private (LogIndex Due, LogIndex Next, Instant At) _committed;

    // The last two leadership transfers that this member has seen, by any leader.
    private (Term Term, Instant At) _transfer;
    private Instant? _transferBefore;

    // The transfers that this member has started since it became the leader, and the last of them.
    private int _attempts;
    private (MemberId To, Instant At) _lastAttempt;

    /// <summary>
    /// Records leadership transfers. The successor sees one as TimeoutNow, and the other voters as a forced vote
    /// request. Call this after raft has handled the message.
    /// </summary>
    public void OnStepped(in RaftMessage message, Instant now)
    {
        var term = TermOfTransfer(message);
        if (term == raft.Term && term != _transfer.Term)
        {
            _transferBefore = _transfer.Term == Term.Zero ? null : _transfer.At;
            _transfer = (term, now);
        }
    }

    public void Tick(Instant now, IReadOnlyList<PeerStatus> peers, IReadOnlyList<CatchUp> catchUps, bool isOutvoted)
    {
        if (now >= _committed.At)
            _committed = (_committed.Next, raft.CommitIndex, now + (options.ElectionTimeout / 2));
        if (raft.Role != RaftRole.Leader && _attempts > 0)
            OnLeadershipLost(now);
        _passedOver.Remove(raft.Leader);
        var mayTransfer = raft.Role == RaftRole.Leader && !raft.IsTransferring;
        var isUnfit = mayTransfer && (isOutvoted || store.Applied.IsNamedCorrupt(raft.Leader) || BlocksAny(catchUps));
        var seeksSuccessor = isUnfit || (mayTransfer && !raft.Membership.IsJoint);
        var best = seeksSuccessor ? Best(peers, isUnfit, isOutvoted, now) : MemberId.None;
        if (best != _candidate.Member)
            _candidate = (best, now);
        var timeouts = isUnfit ? HealthyTimeoutsIfUnfit : HealthyTimeouts;
        var healthyTimeMin = options.ElectionTimeout * (timeouts << Math.Min(_attempts, BackoffDoublingsMax));
        var hasBeenHealthy = !best.IsNone && now - _candidate.Since >= healthyTimeMin;
        if (hasBeenHealthy && (isUnfit || !IsHeld(now)) && raft.TransferLeadership(best))
        {
            _attempts++;
            _lastAttempt = (best, now);
        }
    }

    /// <summary>All members may be damaged, so a damaged leader stays until some member needs its snapshot.</summary>
    private bool BlocksAny(IReadOnlyList<CatchUp> catchUps) =>
        damage.Cause is not null && catchUps.Any(static report => report.Problem == CatchUpProblem.LeaderDamaged);

    /// <summary>Counts the last transfer as failed, until its target is seen as the leader.</summary>
    private void OnLeadershipLost(Instant now)
    {
        _attempts = 0;
        // Raft gives up a transfer after one election timeout, so a much later loss has another cause.
        if (now - _lastAttempt.At > 2 * options.ElectionTimeout)
            return;
        var failures = _passedOver.GetValueOrDefault(_lastAttempt.To).Failures;
        _passedOver[_lastAttempt.To] = (failures + 1, now);
    }

    /// <summary>An unfit leader keeps to the first pause, because it may have no other successor.</summary>
    private bool IsPassedOver(MemberId member, bool isUnfit, Instant now)
    {
        if (!_passedOver.TryGetValue(member, out var passed))
            return false;
        var firstPause = options.TransferHold / 5;
        var steps = isUnfit ? 0 : Math.Min(passed.Failures - 1, BackoffStepsMax);
        return now - passed.Since < firstPause * (1 << (2 * steps));
    }

    private static Term TermOfTransfer(in RaftMessage message)
    {
        if (message.Kind == RaftMessageKind.TimeoutNow)
            return message.Term.Next;
        return message.Force ? message.Term : Term.Zero;
    }

    private bool IsHeld(Instant now)
    {
        // Do not undo an operator's `move-leader` at once.
        var wasMovedRecently = _transfer.Term == raft.Term && now - _transfer.At < options.TransferHold;
        // Back off after two recent transfers: if the preferred member's link flaps, every newly elected leader would
        // hand over to it again.
        var isFlapping = _transferBefore is { } before && now - before < 2 * options.TransferHold;
        return wasMovedRecently || isFlapping;
    }

    /// <summary>
    /// The healthy voter with the highest priority above this member's, or none. In a tie the current candidate wins,
    /// so that it keeps its healthy time.
    /// </summary>
    private MemberId Best(IReadOnlyList<PeerStatus> peers, bool isUnfit, bool isOutvoted, Instant now)
    {
        var best = MemberId.None;
        var highest = isUnfit ? int.MinValue : options.Priority;
        foreach (var peer in peers)
        {
            if (isOutvoted && agreements.With(peer.Member) == Agreement.Agrees)
                continue;
            var priority = network.PriorityOf(peer.Member);
            var isCandidateInTie = priority == highest && !best.IsNone && peer.Member == _candidate.Member;
            var isBetter = priority > highest || isCandidateInTie;
            if (peer.Member != raft.Leader && isBetter && !IsPassedOver(peer.Member, isUnfit, now) && IsHealthy(peer))
            {
                best = peer.Member;
                highest = priority;
            }
        }

        return best;
    }

    /// <summary>
    /// True if the peer could lead now. A member that a CORRUPT alarm names cannot: it would hand the leadership back.
    /// </summary>
    private bool IsHealthy(in PeerStatus peer) =>
        peer is { IsLearner: false, IsPrompt: true, State: ReplicationState.Replicate }
        && (peer.Health == MemberHealth.Healthy || (peer.Health == MemberHealth.Slow && HasBetterData(peer.Member)))
        && peer.Match >= _committed.Due
        && !store.Applied.IsNamedCorrupt(peer.Member);

    /// <summary>Such a member will not hand the leadership back, so it will do even if it is slow.</summary>
    private bool HasBetterData(MemberId member) =>
        agreements.IsOutvotedBy(member) || store.Applied.IsNamedCorrupt(raft.Leader);
}
