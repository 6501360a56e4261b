namespace KvStore.Client;

/// <summary>
/// Makes the sessions of a client renew together, at common ticks. Waking the threads of the client and of the member
/// costs more than a renewal, so one wake-up should serve many. Thread-safe.
/// </summary>
internal sealed class RenewalSchedule(TimeProvider time)
{
    /// <summary>The time between two ticks. It is less than a third of the shortest lease, which is a second.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(250);

    private readonly long _startedAt = time.GetTimestamp();

    /// <summary>
    /// The pause until the last tick that is not after a renewal's due time, so no renewal is delayed. Zero if that
    /// tick has passed.
    /// </summary>
    public TimeSpan PauseBefore(TimeSpan dueIn)
    {
        var dueAt = time.GetElapsedTime(_startedAt) + dueIn;
        var sinceTick = TimeSpan.FromTicks(dueAt.Ticks % _period.Ticks);
        return dueIn > sinceTick ? dueIn - sinceTick : TimeSpan.Zero;
    }
}
