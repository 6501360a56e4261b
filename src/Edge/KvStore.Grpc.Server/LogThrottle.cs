namespace KvStore.Grpc.Server;

/// <summary>
/// Rate-limits the logging of an event that any client can cause. At most <paramref name="linesMax"/> events are
/// logged per <see cref="Interval"/>, which begins with the first of them. All events are counted. Any thread.
/// </summary>
public sealed class LogThrottle(TimeProvider time, int linesMax = 1)
{
    private const long Never = long.MinValue;

    private long _count;
    private long _intervalBegan = Never;
    private int _linesLeft;

    /// <summary>One line per interval makes some 2 MB of log a day.</summary>
    public static TimeSpan Interval { get; } = TimeSpan.FromSeconds(10);

    public long Count => Interlocked.Read(ref _count);

    /// <summary>Counts an event. True if it should be logged.</summary>
    /// <param name="count">Number of events so far, including this one.</param>
    public bool ShouldLog(out long count)
    {
        count = Interlocked.Increment(ref _count);
        var now = time.GetTimestamp();
        var began = Interlocked.Read(ref _intervalBegan);
        var isOver = began == Never || time.GetElapsedTime(began, now) >= Interval;
        if (isOver && Interlocked.CompareExchange(ref _intervalBegan, now, began) == began)
        {
            Volatile.Write(ref _linesLeft, linesMax - 1);
            return true;
        }

        return Volatile.Read(ref _linesLeft) > 0 && Interlocked.Decrement(ref _linesLeft) >= 0;
    }
}
