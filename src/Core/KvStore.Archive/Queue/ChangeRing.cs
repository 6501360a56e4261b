using System.Threading;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// A ring buffer, allocated once, for changes on their way from the Apply lane to the queue's files. The one producer
/// never waits. Offsets count all bytes ever added. The bytes from <see cref="Start"/> to <see cref="End"/> belong to
/// the one consumer.
/// </summary>
internal sealed class ChangeRing(int capacity)
{
    private readonly byte[] _bytes = GC.AllocateUninitializedArray<byte>(capacity);
    private long _start;
    private long _end;

    public long Start => Volatile.Read(ref _start);

    public long End => Volatile.Read(ref _end);

    public long UsedBytes => End - Start;

    public bool HasRoomFor(long bytes) => UsedBytes + bytes <= _bytes.Length;

    /// <summary>
    /// Adds a change, or drops it and returns false if the ring buffer is full. A reader detects the loss from the next
    /// change's <see cref="QueuedChange.Previous"/>.
    /// </summary>
    public bool TryAdd(in QueuedChange change, ReadOnlySpan<byte> results)
    {
        if (!HasRoomFor(QueuedChange.HeadBytes + results.Length))
            return false;
        PutHead(_end, change);
        Put(_end + QueuedChange.HeadBytes, results);
        Volatile.Write(ref _end, _end + QueuedChange.HeadBytes + results.Length);
        return true;
    }

    public QueuedChange HeadAt(long offset)
    {
        Span<byte> head = stackalloc byte[QueuedChange.HeadBytes];
        var (first, second) = Between(offset, offset + head.Length);
        first.Span.CopyTo(head);
        second.Span.CopyTo(head[first.Length..]);
        return QueuedChange.Read(head);
    }

    /// <summary>
    /// Fills in the checksums of the change at this offset, so that its bytes can go to a file as they are.
    /// </summary>
    public void AddSums(long offset, in QueuedChange change)
    {
        var (first, second) = Between(offset + QueuedChange.HeadBytes, offset + change.Bytes);
        PutHead(offset, change.WithSums(Crc32C.Append(Crc32C.Of(first.Span), second.Span)));
    }

    /// <summary>The bytes between two offsets. The second part is empty unless they wrap around.</summary>
    public (Memory<byte> First, Memory<byte> Second) Between(long from, long to)
    {
        var rest = _bytes.AsMemory((int)(from % _bytes.Length));
        var first = (int)Math.Min(rest.Length, to - from);
        return (rest[..first], _bytes.AsMemory(0, (int)(to - from) - first));
    }

    public void Release(long upTo)
    {
        Check.That(_start <= upTo && upTo <= End, "the taker releases only bytes that are its own");
        Volatile.Write(ref _start, upTo);
    }

    private void PutHead(long offset, in QueuedChange change)
    {
        Span<byte> head = stackalloc byte[QueuedChange.HeadBytes];
        change.Write(head);
        Put(offset, head);
    }

    private void Put(long offset, ReadOnlySpan<byte> bytes)
    {
        var (first, second) = Between(offset, offset + bytes.Length);
        bytes[..first.Length].CopyTo(first.Span);
        bytes[first.Length..].CopyTo(second.Span);
    }
}
