namespace KvStore.Client;

/// <summary>
/// Lets the sessions of a client renew in batches. Waking the threads of the client and of the member costs more than a
/// renewal, so one wake-up should serve several. A renewal may come early, but never late. Thread-safe.
/// </summary>
/// <remarks>
/// This is a timing wheel: each slot holds the newest batch of its stretch of time. A batch that is overwritten still
/// renews, because each session has its own timer, but it takes no further renewals.
/// </remarks>
internal sealed class RenewalSchedule(TimeProvider time)
{
    /// <summary>
    /// Each renewal opens a stream. With the 16 streams of watches, a batch fits the 32 that a server must allow.
    /// </summary>
    private const int BatchSizeMax = 16;

    /// <summary>The slots cover 32 seconds, which is more than the pause of a session of 90 seconds.</summary>
    private const int Slots = 128;

    /// <summary>How early a renewal may come: less than a third of the shortest lease, which is a second.</summary>
    private static readonly TimeSpan _slotTime = TimeSpan.FromMilliseconds(250);

    private readonly long _startedAt = time.GetTimestamp();
    private readonly Batch[] _batches = new Batch[Slots];

    /// <summary>Adds a renewal to a batch, and returns the pause until that batch.</summary>
    public TimeSpan Plan(TimeSpan dueIn)
    {
        if (dueIn <= _slotTime)
            return dueIn > TimeSpan.Zero ? dueIn : TimeSpan.Zero;
        var now = time.GetElapsedTime(_startedAt);
        var dueAt = now + dueIn;
        var slot = (ulong)dueAt.Ticks / (ulong)_slotTime.Ticks % Slots;
        lock (_batches)
        {
            var batch = _batches[slot];
            var isNear = batch.At <= dueAt && dueAt < batch.At + _slotTime;
            if (!isNear || batch.Size == BatchSizeMax)
                batch = new Batch(dueAt, Size: 0);
            _batches[slot] = batch with { Size = batch.Size + 1 };
            return batch.At - now;
        }
    }

    /// <param name="At">When the batch renews, counted from the start of the schedule.</param>
    /// <param name="Size">The number of its renewals.</param>
    private readonly record struct Batch(TimeSpan At, int Size);
}
