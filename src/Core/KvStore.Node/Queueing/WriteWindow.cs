using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Decides how much of its clients' writes a member may have in the log, in the bytes of <see cref="WriteCost"/>. The
/// log cannot be reordered, so it should hold only enough to keep disks and links busy (ADR 0076). Like a congestion
/// window, the size is the measured rate times a target latency. The target is a multiple of the time of a commit in a
/// short log, so that a slow disk or a far site widens the window, and a backlog does not. Not thread-safe.
/// </summary>
public sealed class WriteWindow(long bytesMax, TimeSpan requestTimeout)
{
    /// <summary>The smallest window: a batch of about a hundred small writes.</summary>
    public const long BytesMin = 64 << 10;

    /// <summary>Each member adds this to its window, so that the shares of flooded members converge.</summary>
    private const long IncreaseBytes = BytesMin / 4;

    /// <summary>A write waits for the sync in progress and for its own; the third commit lets the rate grow.</summary>
    private const int TargetCommits = 3;

    /// <summary>The rate that is assumed until one is measured: twice that of a busy cluster.</summary>
    private const double FirstBytesPerSecond = 8 << 20;

    /// <summary>A log that pauses, and moves less than this, has stood still: disks and links are wider.</summary>
    private const double StalledBytesPerSecond = 512 << 10;

    /// <summary>
    /// In a flood the log is never short, so a disk's recovery would go unnoticed. The commit time therefore fades
    /// within about this many windows of late writes, until the log is short enough to measure it again.
    /// </summary>
    private const int FadingWindows = 32;

    /// <summary>A lower target costs throughput, because the batches get small (measured with 10 kB puts).</summary>
    public static TimeSpan TargetMin { get; } = TimeSpan.FromMilliseconds(30);

    // By default 4 s, which is within the 5 s that etcdctl and Kubernetes' leader elections allow.
    private readonly TimeSpan _targetMax = requestTimeout * 4 / 7;

    private TimeSpan _commitTime;
    private double _bytesPerSecond = FirstBytesPerSecond;
    private long _fairShareBytes;
    private (Instant Time, long Bytes) _lastUpdate = (default, bytesMax);

    /// <summary>How long an admitted write should take at most.</summary>
    public TimeSpan Target =>
        TimeSpan.FromTicks(Math.Clamp(TargetCommits * _commitTime.Ticks, TargetMin.Ticks, _targetMax.Ticks));

    /// <summary>
    /// The size of the window. It opens gradually, so that after a passing stall, a quick write corrects the
    /// commit time before the whole queue has entered the log.
    /// </summary>
    public long BytesAt(Instant now)
    {
        var wanted = IncreaseBytes + (_bytesPerSecond * Target.TotalSeconds);
        var openingRate = Math.Max(_bytesPerSecond, FirstBytesPerSecond);
        var opened = _lastUpdate.Bytes + (openingRate * (now - _lastUpdate.Time).TotalSeconds);
        var floor = Math.Max(BytesMin, _fairShareBytes);
        return (long)Math.Min(Math.Max(Math.Min(wanted, opened), floor), bytesMax);
    }

    public void Update(in WriteSample write, Instant now)
    {
        Check.That(write.OwnBytes >= write.Cost && write.Cost > 0, "the member's work in the log includes the write");
        _lastUpdate = (now, BytesAt(now));
        // A member that joins a flood cannot measure a commit, so it takes a part of what all have in the log. The
        // parts add up to less than the whole, so that the log can still shrink.
        _fairShareBytes = write.ClusterBytes / (write.Members + 1);
        if (write.Took <= TimeSpan.Zero)
            return;
        var hasMovedLittle = write.ClusterBytes <= StalledBytesPerSecond * write.Took.TotalSeconds;
        var hasStalled = hasMovedLittle && write.FollowsPause && write.WasBatchSmall;
        if (hasStalled)
            _commitTime = write.Took;
        var isLate = write.Took > Target;
        UpdateRate(write, isLate);
        if (!hasStalled)
            UpdateCommitTime(write, isLate);
    }

    /// <summary>
    /// Only a late write behind real work lowers the rate; any other shows just what was offered. A large write that
    /// was alone in the log at most halves the rate, because it cannot tell a narrow link from a slow sync.
    /// </summary>
    private void UpdateRate(in WriteSample write, bool isLate)
    {
        var bytesPerSecond = write.OwnBytes / write.OwnTime.TotalSeconds;
        if (write.ClusterBytes <= BytesMin + write.Cost)
            bytesPerSecond = Math.Max(bytesPerSecond, _bytesPerSecond / 2);
        var wasBehindWork = write.OwnBytes >= BytesMin || !write.FollowsPause;
        if (bytesPerSecond > _bytesPerSecond || (isLate && wasBehindWork))
            _bytesPerSecond = bytesPerSecond;
    }

    /// <summary>
    /// A write in a long log never raises the commit time. Otherwise each member would take the backlog of the other
    /// members for a slow disk, and add to that backlog.
    /// </summary>
    private void UpdateCommitTime(in WriteSample write, bool isLate)
    {
        var shortBytes = BytesMin + write.Cost;
        var wasLogShort =
            write.WasBatchSmall && write.OwnBytes <= shortBytes && write.ClusterBytes <= write.Members * shortBytes;
        // With large writes, a shrinking window can come to rest at two or three. A pause then shows the slow sync.
        var wasLogNearlyShort = write.ClusterBytes <= shortBytes + (2 * write.Cost);
        // A far quicker write shows that a passing stall was measured. Its own time then becomes the target.
        var wasStall = TargetCommits * write.Took < _commitTime;
        // A write counts by its part of the window, because the quickest write alone underrates an uneven disk.
        var weight = (double)write.Cost / Math.Max(write.OwnBytes, _lastUpdate.Bytes);
        if (wasLogShort && isLate)
            _commitTime = write.Took;
        else if (wasLogNearlyShort && isLate && write.Silence > _commitTime)
            _commitTime = write.Silence;
        else if (wasStall)
            _commitTime = write.Took / TargetCommits;
        else if (write.Took < _commitTime)
            _commitTime -= (_commitTime - write.Took) * weight;
        else if (isLate)
            _commitTime -= _commitTime * weight / FadingWindows;
    }
}

/// <summary>What a member knows of one of its writes when it has applied it.</summary>
/// <param name="Cost">The cost of the write.</param>
/// <param name="Took">The time since its admission.</param>
/// <param name="Silence">The last part of that time, in which no write of this member was applied.</param>
/// <param name="OwnBytes">The cost of the member's unfinished writes at that admission, including this write.</param>
/// <param name="OwnTime">The time that the log needed for all these unfinished writes.</param>
/// <param name="OwnBatchBytes">At most this much of the member's writes was committed together with the write.</param>
/// <param name="ClusterBytes">The cost of all members' entries that were applied since that admission.</param>
/// <param name="Members">The number of members.</param>
public readonly record struct WriteSample(
    long Cost,
    TimeSpan Took,
    TimeSpan Silence,
    long OwnBytes,
    TimeSpan OwnTime,
    long OwnBatchBytes,
    long ClusterBytes,
    int Members
)
{
    /// <summary>True after a slow sync or in an idle log; false while replies trickle in.</summary>
    internal bool FollowsPause => Silence > Took / 3;

    /// <summary>False if the size of the write's batch may explain its time, as on a narrow disk.</summary>
    internal bool WasBatchSmall => OwnBatchBytes <= (2 * WriteWindow.BytesMin) + Cost;
}
