namespace KvStore.Grpc;

/// <summary>
/// Durations for .NET's timers, which refuse more than 49.7 days. People configure a year, or the largest possible
/// number, when they mean "no limit".
/// </summary>
public static class LongTimes
{
    /// <summary>A whole number of days below the timers' maximum.</summary>
    public static readonly TimeSpan TimerMax = TimeSpan.FromDays(49);

    /// <summary>
    /// For a time limit: returns no limit if it is longer than a timer allows. A negative limit has already passed,
    /// except <see cref="Timeout.InfiniteTimeSpan"/>.
    /// </summary>
    public static TimeSpan Limit(TimeSpan limit)
    {
        if (limit > TimerMax || limit == Timeout.InfiniteTimeSpan)
            return Timeout.InfiniteTimeSpan;
        return limit < TimeSpan.Zero ? TimeSpan.Zero : limit;
    }

    /// <summary>
    /// For a pause or another time that must end: returns the longest possible time if it is longer than a timer
    /// allows.
    /// </summary>
    public static TimeSpan Pause(TimeSpan pause)
    {
        if (pause > TimerMax || pause == Timeout.InfiniteTimeSpan)
            return TimerMax;
        return pause < TimeSpan.Zero ? TimeSpan.Zero : pause;
    }
}
