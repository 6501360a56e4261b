using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Estimates how long a commit takes without a backlog, from the times of the member's own writes. Too low an estimate
/// throttles clients on a slow disk or at a far site, and too high an estimate lets a flood into the log.
/// Only a short log or a pause measures a commit. Otherwise each member would take the backlog of the other members
/// for a slow disk, and add to that backlog. In doubt, the estimate is high under an ordinary load, and low under a
/// heavy one. For each write, call the three methods in their order here. Not thread-safe.
/// </summary>
internal sealed class CommitTime
{
    /// <summary>
    /// In a flood the log is never short, so a disk's recovery would go unnoticed. The estimate therefore fades within
    /// about this many windows of writes, until the log is short enough to measure a commit again.
    /// </summary>
    private const int FadingWindows = 32;

    /// <summary>A slow commit under a heavy load fades sooner: it is often a pause of a garbage collector.</summary>
    private const int DoubtfulFadingWindows = 4;

    /// <summary>With this share of a write's time as the estimate, the target is twice that time.</summary>
    private const double GuessedShare = 2.0 / WriteWindow.TargetCommits;

    /// <summary>The time constant of the guess, which smooths over other members' short floods.</summary>
    private static readonly TimeSpan _guessingTime = TimeSpan.FromSeconds(20);

    private readonly LogPauses _pauses = new();
    private TimeSpan _estimate;

    // A moving average of the commit times that the writes suggest. See TryGuess.
    private TimeSpan _guess;
    private Instant? _lastWriteAt;

    public TimeSpan Value => TimeSpans.Max(_estimate, _pauses.Recurring);

    /// <summary>Records a write. The first write, or the first after a long rest, replaces the averages.</summary>
    public void OnApplied(in WriteSample write, Instant now)
    {
        var sinceLastWrite = (now - _lastWriteAt) ?? TimeSpan.MaxValue;
        _lastWriteAt = now;
        _pauses.OnApplied(write, sinceLastWrite);
        var guess = AllowsGuess(write) ? write.Took * GuessedShare : TimeSpans.Min(write.Took, _estimate);
        _guess += (guess - _guess) * Math.Min(sinceLastWrite / _guessingTime, 1);
        if (write.HasStalled)
            _estimate = write.Took;
    }

    /// <summary>
    /// Raises the estimate of a member that cannot measure a commit, because the other members' clients keep the log
    /// from getting short. Without a guess, its own clients would be held to a part of those clients' rate for good.
    /// </summary>
    public bool TryGuess(in WriteSample write)
    {
        var guess = TimeSpans.Min(_guess, write.Took);
        if (!AllowsGuess(write) || guess <= _estimate)
            return false;
        _estimate = guess;
        return true;
    }

    /// <summary>Raises the estimate after a late write in a short log. A quick write or a flood lowers it.</summary>
    public void Correct(in WriteSample write, bool isLate, bool isFlooded, long windowBytes)
    {
        if (write.HasStalled)
            return;
        // With large writes, a shrinking window can come to rest at two or three. A pause then shows the slow sync.
        var wasLogNearlyShort = write.ClusterBytes <= write.ShortBytes + (2 * write.Cost);
        // A far quicker write shows that a passing stall was measured. Its own time then becomes the target.
        var wasStall = WriteWindow.TargetCommits * write.Took < _estimate;
        // A write counts by its part of the window, because the quickest write alone underrates an uneven disk.
        var weight = (double)write.Cost / Math.Max(write.OwnBytes, windowBytes);
        if (write.WasLogShort && isLate)
            _estimate = write.Took;
        else if (wasLogNearlyShort && isLate && write.Silence > _estimate)
            _estimate = write.Silence;
        else if (wasStall)
            _estimate = write.Took / WriteWindow.TargetCommits;
        else if (write.Took < _estimate)
            _estimate -= (_estimate - write.Took) * weight;
        else if (isFlooded)
            Fade(weight);
    }

    /// <summary>
    /// True for a write that had few of the member's writes ahead of it, but many of other members. A throttled member
    /// must not guess, or flooded members would outbid each other.
    /// </summary>
    private static bool AllowsGuess(in WriteSample write)
    {
        var wasMemberQuiet = !write.HasWaited && write.OwnBytes <= write.ShortBytes;
        var wasLogInUse = !write.HasStalled && write.ClusterBytes > write.OwnBytes + WriteWindow.BytesMin;
        return wasMemberQuiet && wasLogInUse && write.ClusterBytesPerSecond < WriteWindow.FirstBytesPerSecond;
    }

    private void Fade(double weight)
    {
        // On a slow disk, a write waits for up to two syncs.
        var isDoubtful = _pauses.IsLoadHeavy && _estimate > TimeSpans.Max(2 * _pauses.Longest, LogPauses.TimeMin);
        _estimate -= _estimate * weight / (isDoubtful ? DoubtfulFadingWindows : FadingWindows);
    }
}
