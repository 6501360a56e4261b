namespace KvStore.Grpc.Server;

/// <summary>
/// Limits how often an event is logged that any client can cause. The first one is logged, then at most one per
/// <see cref="Interval"/>, so that many events do not fill the log. All events are counted. Any thread.
/// </summary>
public sealed class LogThrottle(TimeProvider time)
{
    private const long Never = long.MinValue;

    private long _count;
    private long _lastLogged = Never;

    /// <summary>At most some 2 MB of log lines a day, and the first event is still logged at once.</summary>
    public static TimeSpan Interval { get; } = TimeSpan.FromSeconds(10);

    /// <summary>Number of events, logged or not.</summary>
    public long Count => Interlocked.Read(ref _count);

    /// <summary>Counts an event. True if it should be logged.</summary>
    /// <param name="count">Number of events so far, including this one.</param>
    public bool ShouldLog(out long count)
    {
        count = Interlocked.Increment(ref _count);
        var now = time.GetTimestamp();
        var last = Interlocked.Read(ref _lastLogged);
        return (last == Never || time.GetElapsedTime(last, now) >= Interval)
            && Interlocked.CompareExchange(ref _lastLogged, now, last) == last;
    }
}
