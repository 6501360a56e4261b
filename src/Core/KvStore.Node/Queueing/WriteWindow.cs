using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Decides how much of its clients' writes a member may have in the log, in the bytes of <see cref="WriteCost"/>. The
/// log cannot be reordered, so it should hold only enough to keep disks and links busy (ADR 0076). Like a congestion
/// window, the size is the measured rate times a target latency. The target is a multiple of the
/// <see cref="CommitTime"/>, so that a slow disk or a far site widens the window, and a backlog does not.
/// Not thread-safe.
/// </summary>
public sealed class WriteWindow(long bytesMax, TimeSpan requestTimeout)
{
    /// <summary>The smallest window: a batch of about a hundred small writes.</summary>
    public const long BytesMin = 64 << 10;

    /// <summary>Each member adds this to its window, so that the shares of flooded members converge.</summary>
    private const long IncreaseBytes = BytesMin / 4;

    /// <summary>A write waits for the sync in progress and for its own; the third commit lets the rate grow.</summary>
    internal const int TargetCommits = 3;

    /// <summary>The rate that is assumed until one is measured: twice that of a busy cluster.</summary>
    internal const double FirstBytesPerSecond = 8 << 20;

    /// <summary>A lower target costs throughput, because the batches get small (measured with 10 kB puts).</summary>
    public static TimeSpan TargetMin { get; } = TimeSpan.FromMilliseconds(30);

    // By default 4 s, which is within the 5 s that etcdctl and Kubernetes' leader elections allow.
    private readonly TimeSpan _targetMax = requestTimeout * 4 / 7;

    private readonly CommitTime _commitTime = new();
    private double _bytesPerSecond = FirstBytesPerSecond;
    private long _fairShareBytes;
    private (Instant Time, long Bytes) _lastUpdate = (default, bytesMax);

    /// <summary>How long an admitted write should take at most.</summary>
    public TimeSpan Target =>
        TimeSpan.FromTicks(Math.Clamp(TargetCommits * _commitTime.Value.Ticks, TargetMin.Ticks, _targetMax.Ticks));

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
        _commitTime.OnApplied(write, now);
        if (_commitTime.TryGuess(write))
            LimitRateAfterGuess(write);
        var isLate = write.Took > Target;
        UpdateRate(write, isLate);
        // The largest window can be too small to make the writes of a flood late.
        var isFlooded = isLate || (write.HasWaited && _lastUpdate.Bytes == bytesMax);
        _commitTime.Correct(write, isLate, isFlooded, _lastUpdate.Bytes);
    }

    /// <summary>
    /// A guess may stem from another member's backlog on a narrow link, which the assumed rate would swamp. All other
    /// members may guess at once, so together they start with at most twice the log's rate.
    /// </summary>
    private void LimitRateAfterGuess(in WriteSample write)
    {
        var share = 2.0 / Math.Max(write.Members - 1, 2);
        _bytesPerSecond = Math.Min(_bytesPerSecond, share * write.ClusterBytesPerSecond);
    }

    /// <summary>
    /// Only a late write behind real work lowers the rate; any other shows just what was offered. A large write that
    /// was alone in the log at most halves the rate, because it cannot tell a narrow link from a slow sync.
    /// </summary>
    private void UpdateRate(in WriteSample write, bool isLate)
    {
        var bytesPerSecond = write.OwnBytes / write.OwnTime.TotalSeconds;
        if (write.ClusterBytes <= write.ShortBytes)
            bytesPerSecond = Math.Max(bytesPerSecond, _bytesPerSecond / 2);
        var wasBehindWork = write.OwnBytes >= BytesMin || !write.FollowsPause;
        if (bytesPerSecond > _bytesPerSecond || (isLate && wasBehindWork))
            _bytesPerSecond = bytesPerSecond;
    }
}
