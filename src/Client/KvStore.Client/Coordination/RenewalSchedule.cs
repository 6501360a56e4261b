namespace KvStore.Client;

/// <summary>
/// Lets the sessions of a client renew in batches. Waking the threads of the client and of the member costs more than a
/// renewal, so one wake-up should serve several. A renewal may come early, but never late. Thread-safe.
/// </summary>
/// <remarks>
/// Only the newest batch takes renewals. That is enough, because sessions with the same time to live plan their
/// renewals in the order in which they are due.
/// </remarks>
internal sealed class RenewalSchedule(TimeProvider time)
{
    /// <summary>
    /// Each renewal opens a stream. With the 16 streams of watches, a batch fits the 32 that a server must allow.
    /// </summary>
    private const int BatchSizeMax = 16;

    /// <summary>How early a renewal may come: less than a third of the shortest lease, which is a second.</summary>
    private static readonly TimeSpan _earlyMax = TimeSpan.FromMilliseconds(250);

    private readonly long _startedAt = time.GetTimestamp();
    private readonly Lock _lock = new();

    // The time of the newest batch, counted from the start, and the number of its renewals.
    private TimeSpan _batchAt;
    private int _batchSize;

    /// <summary>Adds a renewal to a batch, and returns the pause until that batch.</summary>
    public TimeSpan Plan(TimeSpan dueIn)
    {
        var now = time.GetElapsedTime(_startedAt);
        var dueAt = now + dueIn;
        lock (_lock)
        {
            var isNear = _batchAt <= dueAt && dueAt <= _batchAt + _earlyMax;
            if (!isNear || _batchSize == BatchSizeMax)
            {
                _batchAt = dueAt;
                _batchSize = 0;
            }

            _batchSize++;
            return _batchAt > now ? _batchAt - now : TimeSpan.Zero;
        }
    }
}
