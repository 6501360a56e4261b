using System.Buffers;
using System.Numerics;
using System.Threading;

namespace KvStore.Primitives;

/// <summary>
/// A pool that holds large arrays only weakly, so the next full collection frees them. .NET's shared pool keeps dozens
/// of each size for a minute, even while the heap runs out of memory; it serves only the small sizes here. Any thread.
/// </summary>
public sealed class LargeArrays : ArrayPool<byte>
{
    /// <summary>Smaller arrays are not worth a call of <see cref="Allocate"/>.</summary>
    internal const int RetriedBytesMin = 2 << 10;

    /// <summary>Larger arrays are on the large object heap, which only a full collection examines.</summary>
    private const int SmallBytesMax = 64 << 10;

    /// <summary>Larger arrays are not pooled here: the next power of two may be too long for an array.</summary>
    private const int PooledBytesMax = 1 << 30;

    /// <summary>About as many arrays of one size as a busy member uses at once.</summary>
    private const int KeptOfEachSize = 32;

    /// <summary>
    /// An allocation is tried at most this many times. That takes a few seconds, in which closed connections free their
    /// memory.
    /// </summary>
    private const int AttemptsMax = 20;

    private readonly WeakReference<byte[]>?[] _kept = new WeakReference<byte[]>?[
        (BitOperations.Log2(PooledBytesMax) + 1) * KeptOfEachSize
    ];

    private LargeArrays() { }

    public static LargeArrays Pool { get; } = new();

    /// <summary>How to stay within the heap limit; null if the process has none.</summary>
    public static HeapLimit? Limit { get; set; }

    /// <summary>
    /// Allocates an array that is not cleared and not pooled. At the heap limit, large arrays fail first, and the
    /// member's core threads cannot give up their work, so this retries after <see cref="HeapLimit.TryMakeRoom"/>.
    /// </summary>
    public static byte[] Allocate(int length)
    {
        if (length >= SmallBytesMax)
            Limit?.BeforeAllocation(length);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return GC.AllocateUninitializedArray<byte>(length);
            }
            catch (OutOfMemoryException)
            {
                if (attempt == AttemptsMax || Limit?.TryMakeRoom(length, attempt) != true)
                    throw;
            }
        }
    }

    public static byte[] CopyOf(ReadOnlySpan<byte> bytes)
    {
        var copy = Allocate(bytes.Length);
        bytes.CopyTo(copy);
        return copy;
    }

    public override byte[] Rent(int minimumLength)
    {
        if (minimumLength is <= SmallBytesMax or > PooledBytesMax)
            return Shared.Rent(minimumLength);
        var length = (int)BitOperations.RoundUpToPowerOf2((uint)minimumLength);
        foreach (ref var slot in SlotsOf(length))
        {
            if (
                slot is not null
                && Interlocked.Exchange(ref slot, null) is { } kept
                && kept.TryGetTarget(out var array)
            )
                return array;
        }

        return Allocate(length);
    }

    public override void Return(byte[] array, bool clearArray = false)
    {
        if (array.Length is <= SmallBytesMax or > PooledBytesMax)
        {
            Shared.Return(array, clearArray);
            return;
        }

        if (!BitOperations.IsPow2(array.Length))
            return;
        if (clearArray)
            Array.Clear(array);
        var kept = new WeakReference<byte[]>(array);
        foreach (ref var slot in SlotsOf(array.Length))
        {
            if (Interlocked.CompareExchange(ref slot, kept, null) is null)
                return;
        }
    }

    private Span<WeakReference<byte[]>?> SlotsOf(int length) =>
        _kept.AsSpan(BitOperations.Log2((uint)length) * KeptOfEachSize, KeptOfEachSize);
}

/// <summary>How a process keeps to a limited heap. Any thread may call the two functions.</summary>
/// <param name="KeptBytesMax">An empty buffer keeps no larger array.</param>
/// <param name="BeforeAllocation">Gets a large array's length before its allocation.</param>
/// <param name="TryMakeRoom">Gets a failed allocation's length and attempt number. False if it cannot help.</param>
public sealed record HeapLimit(int KeptBytesMax, Action<int> BeforeAllocation, Func<int, int, bool> TryMakeRoom);
