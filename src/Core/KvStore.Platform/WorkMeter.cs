using System.Threading;

namespace KvStore.Platform;

/// <summary>
/// Counts the work of one lane, so that another thread can tell a lane that works from one that hangs. A step is about
/// one key, or <see cref="BytesPerStep"/> bytes. The lane counts steps as it makes them, or before one long call that
/// makes them all.
/// </summary>
/// <remarks>
/// Only the lane writes. A reader may see numbers of slightly different moments, which changes a verdict by at most one
/// tick.
/// </remarks>
public sealed class WorkMeter
{
    public const int BytesPerStep = 512;

    private long _batches;
    private long _steps;
    private long _expected;

    /// <summary>The number of finished batches, and the steps of the batch in progress. Any thread.</summary>
    public (long Batches, long Steps) Reading =>
        (Volatile.Read(ref _batches), Volatile.Read(ref _steps) + Volatile.Read(ref _expected));

    public void Count(long steps)
    {
        Volatile.Write(ref _steps, _steps + steps);
        Volatile.Write(ref _expected, 0);
    }

    /// <summary>
    /// Counts up to this many steps in advance, for one long call that works in memory. The next step cancels that
    /// credit, because it may hang.
    /// </summary>
    public void Expect(long steps)
    {
        Count(1);
        Volatile.Write(ref _expected, steps);
    }

    public void CountBytes(long bytes) => Count(1 + (bytes / BytesPerStep));

    public void EndBatch()
    {
        Volatile.Write(ref _batches, _batches + 1);
        Volatile.Write(ref _steps, 0);
        Volatile.Write(ref _expected, 0);
    }
}
