namespace KvStore.Grpc;

/// <summary>
/// Fits durations to .NET's timers, which refuse more than 49.7 days. People configure a year, or the largest number,
/// to mean "no limit".
/// </summary>
internal static class LongTimes
{
    /// <summary>A whole number of days below the timers' maximum.</summary>
    public static readonly TimeSpan TimerMax = TimeSpan.FromDays(49);

    /// <summary>
    /// Fits a timeout to a timer: too long becomes infinite. A negative value becomes zero, except
    /// <see cref="Timeout.InfiniteTimeSpan"/>.
    /// </summary>
    public static TimeSpan Limit(TimeSpan limit)
    {
        if (limit > TimerMax || limit == Timeout.InfiniteTimeSpan)
            return Timeout.InfiniteTimeSpan;
        return limit < TimeSpan.Zero ? TimeSpan.Zero : limit;
    }

    /// <summary>Fits a delay that must end to a timer: too long or infinite becomes <see cref="TimerMax"/>.</summary>
    public static TimeSpan Pause(TimeSpan pause)
    {
        if (pause > TimerMax || pause == Timeout.InfiniteTimeSpan)
            return TimerMax;
        return pause < TimeSpan.Zero ? TimeSpan.Zero : pause;
    }
}
