namespace KvStore.Node;

/// <summary>
/// Remembers the recent pauses of the log that its bytes cannot explain. On an erratic disk, quick syncs come between
/// the slow ones, so the time of one commit says nothing about the next. Pauses under a heavy load are ignored, because
/// most are those of a garbage collector, and would open the window to the flood that causes them. Not thread-safe.
/// </summary>
internal sealed class LogPauses
{
    /// <summary>A load is heavy above this rate of the log: half as much again as a busy cluster writes.</summary>
    private const double HeavyBytesPerSecond = 6 << 20;

    /// <summary>A pause counts if it is this much longer than its bytes need at the best recent rate.</summary>
    private const double Margin = 1.5;

    /// <summary>The time constant with which pauses and the best rate are forgotten.</summary>
    private static readonly TimeSpan _memoryTime = TimeSpan.FromSeconds(10);

    /// <summary>The time constant of the load: longer than a pause, but short enough to notice a new flood.</summary>
    private static readonly TimeSpan _loadTime = TimeSpan.FromSeconds(4);

    private double _bytesPerSecond;
    private double _bestBytesPerSecond;

    /// <summary>The shortest pause that counts. A shorter one makes no call fail, even if it is misjudged.</summary>
    public static TimeSpan TimeMin { get; } = TimeSpan.FromMilliseconds(200);

    public bool IsLoadHeavy => _bytesPerSecond > HeavyBytesPerSecond;

    public TimeSpan Longest { get; private set; }

    /// <summary>The time that at least two recent pauses have lasted. One passing stall leaves it at zero.</summary>
    public TimeSpan Recurring { get; private set; }

    public void OnApplied(in WriteSample write, TimeSpan sinceLastWrite)
    {
        // The load before the pause counts, because the pause itself lowers the rate.
        var wasLoadHeavy = IsLoadHeavy;
        UpdateLoad(write, sinceLastWrite);
        Forget(write, weight: Math.Min(sinceLastWrite / _memoryTime, 1));
        // The write's own time would overrate the log, if the write arrived just before a large batch ended.
        _bestBytesPerSecond = Math.Max(_bestBytesPerSecond, write.ClusterBytes / write.OwnTime.TotalSeconds);

        var transferSeconds = write.ClusterBytes / _bestBytesPerSecond;
        var isUnexplained = write.HasStalled || write.Silence.TotalSeconds > Margin * transferSeconds;
        if (wasLoadHeavy || write.Silence < TimeMin || !isUnexplained)
            return;
        Recurring = TimeSpans.Max(Recurring, TimeSpans.Min(Longest, write.Silence));
        Longest = TimeSpans.Max(Longest, write.Silence);
    }

    private void UpdateLoad(in WriteSample write, TimeSpan sinceLastWrite)
    {
        // Idle time counts, or a rare large write on a quick disk would look like a heavy load.
        var bytesPerSecond = write.ClusterBytes / TimeSpans.Max(write.Took, sinceLastWrite).TotalSeconds;
        _bytesPerSecond += (bytesPerSecond - _bytesPerSecond) * Math.Min(sinceLastWrite / _loadTime, 1);
    }

    private void Forget(in WriteSample write, double weight)
    {
        _bestBytesPerSecond -= _bestBytesPerSecond * weight;
        Recurring -= Recurring * weight;
        // The longest pause is kept while similar pauses follow soon, even under a heavy load.
        if (write.Silence < Longest / 2 || weight == 1)
            Longest -= Longest * weight;
    }
}
