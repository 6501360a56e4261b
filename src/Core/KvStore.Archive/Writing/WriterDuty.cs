using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Decides whether this member writes the archive, or only watches another member do that. Use it only on the archive
/// writer's thread.
/// </summary>
/// <remarks>
/// <code>
///               elected                              the archive does not advance
///   Leading ◄──────────── Watching ─────────────────────────────► StandingIn
///      └────────────────────► ▲ ◄─────────────────────────────────────┘
///   replaced, or lacks changes         loses an upload race, lacks changes, or the leader changes
/// </code>
/// A member stands in (writes in place of the leader) if the archive does not advance. If it lacks the next change that
/// the archive needs, it waits longer before it writes, because another member may have that change. This wait is
/// shorter for a leader than for a follower.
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

    /// <summary>The member's current duty.</summary>
    /// <param name="status">The member's status.</param>
    /// <param name="isBarred">The member's data must not be archived.</param>
    /// <param name="lacksChanges">The member knows the archive's end, but lacks the next change.</param>
    public Duty Of(NodeStatus status, bool isBarred, bool lacksChanges)
    {
        // If a member that writes in place of the leader lacks the next change and may not leave a gap, it has uploaded
        // all that it could, so it stops writing and only watches.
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

    /// <summary>
    /// True if a member that is not writing should now check whether the archive has advanced. A member without
    /// unarchived changes never needs to.
    /// </summary>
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

    /// <summary>
    /// Checks the archive's progress, and decides whether this member takes over the writing.
    /// <paramref name="findEnd"/> returns false if the archive has not advanced. If it throws, the count of checks
    /// without progress is reset, because the failure does not show whether other members are writing.
    /// </summary>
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

    /// <summary>Call this after an upload that another member won, or that was too slow to be trusted.</summary>
    public void OnDoubtfulUpload(bool isOurs)
    {
        _standsIn &= isOurs;
        _checksWithoutProgress = 0;
        _checkDue = null;
    }

    /// <summary>
    /// Call this after leaving a gap in the archive. Before leaving another, this member must again give the others
    /// time to upload the missing changes.
    /// </summary>
    public void OnGap() => _mayLeaveGap = false;
}

internal enum Duty
{
    /// <summary>
    /// The member does not write; it only checks now and then that another member archives its changes.
    /// </summary>
    Watching,

    /// <summary>
    /// The member must not write: it was removed, is suspected of corruption, or its changes differ from the archive's.
    /// It only watches.
    /// </summary>
    Barred,
    Leading,

    /// <summary>A follower that writes because the leader does not.</summary>
    StandingIn,

    /// <summary>
    /// The member is shutting down. It uploads its queued changes at once, even as a follower, unless that would begin
    /// a new span (a range of segments that needs its own full backup), as after a gap.
    /// </summary>
    Stopping,
}
