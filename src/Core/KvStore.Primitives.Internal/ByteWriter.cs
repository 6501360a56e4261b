using System.Buffers;

namespace KvStore.Primitives;

/// <summary>
/// A growable buffer that is written at its end and keeps its array between uses. Not thread-safe. The written memory
/// is valid until the next write, <see cref="Clear()"/> or <see cref="TruncateTo"/>.
/// </summary>
public sealed class ByteWriter : IBufferWriter<byte>
{
    /// <summary>
    /// Arrays of at least this size come from <c>LargeArrays.Pool</c>, because getting new memory pages from the system
    /// costs as much as filling them.
    /// </summary>
    private const int PooledBytesMin = 128 << 10;

    /// <summary><see cref="Clear(int)"/> releases an array above this size if it was nearly empty.</summary>
    private const int UnusedBytesMax = 2 << 20;

    private byte[] _buffer;

    public ByteWriter(int initialCapacity = 256) =>
        _buffer =
            initialCapacity < LargeArrays.RetriedBytesMin
                ? new byte[initialCapacity]
                : LargeArrays.Allocate(initialCapacity);

    public int WrittenCount { get; private set; }

    public int Capacity => _buffer.Length;

    public ReadOnlySpan<byte> WrittenSpan => _buffer.AsSpan(0, WrittenCount);

    public ReadOnlyMemory<byte> WrittenMemory => _buffer.AsMemory(0, WrittenCount);

    /// <summary>Bytes that are already written, to fill in a length that was not known earlier.</summary>
    public Span<byte> Written(int offset, int length) => _buffer.AsSpan(0, WrittenCount).Slice(offset, length);

    public void Clear() => WrittenCount = 0;

    /// <summary>
    /// Empties the buffer, and releases its array if that is larger than usual for this writer, so that one large
    /// request does not hold memory for ever.
    /// </summary>
    public void Clear(int keptBytesMax)
    {
        if (
            Capacity > keptBytesMax
            || Capacity > LargeArrays.Limit?.KeptBytesMax
            || (Capacity > UnusedBytesMax && WrittenCount < Capacity / 256)
        )
            Release();
        else
            Clear();
    }

    /// <summary>
    /// Empties the buffer and returns a very large array to the pool. Written memory must no longer be in use.
    /// </summary>
    public void Release()
    {
        Clear();
        if (_buffer.Length < PooledBytesMin)
            return;
        LargeArrays.Pool.Return(_buffer);
        _buffer = [];
    }

    public void TruncateTo(int length)
    {
        Check.That((uint)length <= (uint)WrittenCount, "a buffer is truncated within its written bytes");
        WrittenCount = length;
    }

    public byte[] ToArray() =>
        WrittenCount < LargeArrays.RetriedBytesMin ? WrittenSpan.ToArray() : LargeArrays.CopyOf(WrittenSpan);

    public void Advance(int count)
    {
        Check.That(count >= 0 && WrittenCount + count <= _buffer.Length, "a writer advances within its buffer");
        WrittenCount += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        Ensure(Math.Max(sizeHint, 1));
        return _buffer.AsMemory(WrittenCount);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        Ensure(Math.Max(sizeHint, 1));
        return _buffer.AsSpan(WrittenCount);
    }

    /// <summary>Grows the buffer once for about this many more bytes, instead of doubling it several times.</summary>
    public void Reserve(long bytes) => Ensure((int)Math.Clamp(bytes, 0, Array.MaxLength - WrittenCount));

    /// <summary>
    /// Reserves <paramref name="length"/> bytes, counts them as written and returns them to be filled.
    /// </summary>
    public Span<byte> Take(int length)
    {
        Ensure(length);
        var span = _buffer.AsSpan(WrittenCount, length);
        WrittenCount += length;
        return span;
    }

    public void Write(ReadOnlySpan<byte> bytes) => bytes.CopyTo(Take(bytes.Length));

    public void WriteByte(byte value) => Take(1)[0] = value;

    private void Ensure(int length)
    {
        if (_buffer.Length - WrittenCount >= length)
            return;
        var needed = checked(WrittenCount + length);
        var size = (int)Math.Min(Math.Max((long)needed, _buffer.Length * 2L), Array.MaxLength);
        // The unwritten part is never read, so it need not be zeroed.
        var larger = size < PooledBytesMin ? LargeArrays.Allocate(size) : LargeArrays.Pool.Rent(size);
        WrittenSpan.CopyTo(larger);
        _buffer = larger;
    }
}
