using System.Threading;

namespace KvStore.Platform;

/// <summary>
/// Counts the work of one lane (a message queue and its handler), so that another thread can tell whether the lane is
/// busy or hangs. The unit is a step: about one key, or <see cref="BytesPerStep"/> bytes. The lane counts steps as it
/// does them, or in advance of one long call that does them all.
/// </summary>
/// <remarks>
/// Only the lane writes. A reader may see counters from slightly different moments, which shifts the detection of a
/// hang by at most one tick.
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
    /// Call this before one long in-memory operation of at most this many steps (units of work). The steps are added to
    /// <see cref="Reading"/> in advance, so that the operation is not taken for a hang. The next <see cref="Count"/>
    /// subtracts them again, so that they cannot hide a hang after the operation.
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
