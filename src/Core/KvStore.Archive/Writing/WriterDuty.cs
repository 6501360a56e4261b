using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Decides whether this member writes the archive, or only watches another member do that. The writer's thread only.
/// </summary>
/// <remarks>
/// <code>
///               elected                              the archive stands still
///   Leading ◄──────────── Watching ─────────────────────────────► StandingIn
///      └────────────────────► ▲ ◄─────────────────────────────────────┘
///   replaced, or lacks changes         loses a number, lacks changes, or the leader changes
/// </code>
/// A member that lacks the next change waits longer before it stands in, because another may have that change. A leader
/// waits less than a follower.
/// </remarks>
internal sealed class WriterDuty(ArchiveOptions options)
{
    private (Term, MemberId) _leadership;
    private bool _standsIn;
    private bool _mayLeaveGap;
    private bool _isStopping;
    private int _checksWithoutProgress;
    private Instant? _checkDue;

    /// <summary>True if the leader or the term has changed since the last call.</summary>
    public bool Follow(NodeStatus status)
    {
        if ((status.Term, status.Leader) == _leadership)
            return false;
        _leadership = (status.Term, status.Leader);
        _standsIn = false;
        _mayLeaveGap = false;
        _checksWithoutProgress = 0;
        return true;
    }

    /// <param name="status">The member's.</param>
    /// <param name="isBarred">Its data must not be passed on.</param>
    /// <param name="lacksChanges">It knows the archive's end, and does not have the change after it.</param>
    public Duty Of(NodeStatus status, bool isBarred, bool lacksChanges)
    {
        // It has stood in with the changes that it had.
        if (_standsIn && lacksChanges && !_mayLeaveGap)
        {
            _standsIn = false;
            _checksWithoutProgress = 0;
        }

        if (isBarred)
            return Duty.Barred;
        if (_isStopping)
            return Duty.Stopping;
        if (status.IsLeader && (_standsIn || !lacksChanges || status.Members.Count == 1))
            return Duty.Leading;
        return _standsIn ? Duty.StandingIn : Duty.Watching;
    }

    public void BeginStop() => _isStopping = true;

    /// <summary>A member that has nothing to add need not look.</summary>
    public bool IsCheckDue(FeedState feed, bool hasListed, Instant now)
    {
        if (feed is FeedState.Archived or FeedState.Behind)
        {
            _checkDue = null;
            return false;
        }

        _checkDue ??= hasListed ? now + options.CheckInterval : now;
        return now >= _checkDue;
    }

    /// <param name="findEnd">
    /// Returns false if the archive has not advanced since the last look. A failure proves nothing of the other
    /// members.
    /// </param>
    /// <param name="feed">What this member could add.</param>
    /// <param name="leads">It is the leader.</param>
    /// <param name="now">The time.</param>
    public void Check(Func<bool> findEnd, FeedState feed, bool leads, Instant now)
    {
        var checks = _checksWithoutProgress;
        _checkDue = now + options.CheckInterval;
        _checksWithoutProgress = 0;
        _checksWithoutProgress = findEnd() ? 0 : checks + 1;
        var checksBeforeGap = options.ChecksBeforeGap / (leads ? 2 : 1);
        _standsIn = _checksWithoutProgress > (feed == FeedState.Continues ? 0 : checksBeforeGap);
        _mayLeaveGap = feed != FeedState.Continues;
    }

    /// <summary>After an upload whose place in the chain is not certain.</summary>
    public void OnDoubtfulUpload(bool isOurs)
    {
        _standsIn &= isOurs;
        _checksWithoutProgress = 0;
        _checkDue = null;
    }

    /// <summary>Before the next gap, this member must wait for the others again.</summary>
    public void OnGap() => _mayLeaveGap = false;
}

internal enum Duty
{
    /// <summary>Looks now and then whether its changes have arrived.</summary>
    Watching,

    /// <summary>
    /// Was removed, is suspected of corruption, or has other changes than the archive. It only watches.
    /// </summary>
    Barred,
    Leading,

    /// <summary>Writes, because the leader does not.</summary>
    StandingIn,

    /// <summary>Writes what it has at once, even as a follower, but begins no span.</summary>
    Stopping,
}
