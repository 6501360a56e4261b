using System.Runtime.InteropServices;
using System.Threading;

namespace KvStore.Archive;

/// <summary>
/// The newest changes, in one array that is allocated once. One thread adds and never waits; another reads. Offsets count all bytes that
/// were ever added.
/// </summary>
/// <remarks>
/// The adder moves the start before it overwrites a change. So the reader copies first, and then checks that the start has not passed it.
/// </remarks>
internal sealed class ChangeRing(int capacity)
{
    private const int HeadBytes = 64;

    private readonly byte[] _bytes = GC.AllocateUninitializedArray<byte>(capacity);
    private long _start;
    private long _keptFrom = long.MaxValue;

    public int ResultBytesMax => _bytes.Length - HeadBytes;

    /// <summary>The adder's thread only.</summary>
    public long End { get; private set; }

    public long Start => Volatile.Read(ref _start);

    public static long After(long offset, in QueuedChange change) => offset + HeadBytes + change.ResultBytes;

    /// <summary>From now on, new changes are dropped instead of those from this offset on. Null: the oldest always make room.</summary>
    public void Keep(long? from) => Volatile.Write(ref _keptFrom, from ?? long.MaxValue);

    /// <summary>Adds the change if there is room. The reader notices a dropped one by <see cref="QueuedChange.Previous"/>.</summary>
    public void Offer(in QueuedChange change, ReadOnlySpan<byte> results)
    {
        var (start, end) = (_start, After(End, change));
        while (end - start > _bytes.Length)
        {
            if (start == End || start >= Volatile.Read(ref _keptFrom))
                return;
            start = After(start, HeadAt(start));
        }

        if (start != _start)
            Interlocked.Exchange(ref _start, start);
        Put(End, MemoryMarshal.AsBytes(new ReadOnlySpan<QueuedChange>(in change)));
        Put(End + HeadBytes, results);
        End = end;
    }

    /// <summary>False if the change at this offset was overwritten.</summary>
    public bool TryRead(long offset, out QueuedChange change)
    {
        change = HeadAt(offset);
        return IsIntact(offset);
    }

    /// <summary>False if the change at this offset was overwritten.</summary>
    public bool TryCopyResults(long offset, Span<byte> results)
    {
        Get(offset + HeadBytes, results);
        return IsIntact(offset);
    }

    private bool IsIntact(long offset)
    {
        Volatile.ReadBarrier();
        return Start <= offset;
    }

    private QueuedChange HeadAt(long offset)
    {
        var change = default(QueuedChange);
        Get(offset, MemoryMarshal.AsBytes(new Span<QueuedChange>(ref change)));
        return change;
    }

    private void Put(long offset, ReadOnlySpan<byte> bytes)
    {
        var rest = _bytes.AsSpan((int)(offset % _bytes.Length));
        var first = Math.Min(rest.Length, bytes.Length);
        bytes[..first].CopyTo(rest);
        bytes[first..].CopyTo(_bytes);
    }

    private void Get(long offset, Span<byte> bytes)
    {
        var rest = _bytes.AsSpan((int)(offset % _bytes.Length));
        var first = Math.Min(rest.Length, bytes.Length);
        rest[..first].CopyTo(bytes);
        _bytes.AsSpan(0, bytes.Length - first).CopyTo(bytes[first..]);
    }
}

/// <summary>What stands before the results of a change in the ring: eight numbers of eight bytes.</summary>
/// <param name="Previous">The change before it, whether that is in the ring or not.</param>
/// <param name="Point">The change itself.</param>
/// <param name="Micros">When this member applied it.</param>
/// <param name="ResultBytes">The length of its results.</param>
internal readonly record struct QueuedChange(ChangePoint Previous, ChangePoint Point, long Micros, long ResultBytes);
