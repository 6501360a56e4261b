using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;

namespace KvStore.Client.Extensions;

/// <summary>The stored form of a cached value.</summary>
/// <remarks>
/// Layout: "kvc" and the version 1 (4 bytes) · 1 if the expiry slides, else 0 · the deadline in UTC ticks (8 bytes,
/// little-endian) · the value.
/// </remarks>
internal readonly record struct CacheEntry(bool Slides, long DeadlineTicks, ReadOnlySequence<byte> Value)
{
    public const long NoDeadline = long.MaxValue;

    private const int SlidesAt = 4;
    private const int DeadlineAt = 5;
    private const int ValueAt = 13;

    private static ReadOnlySpan<byte> Magic => "kvc\u0001"u8;

    /// <summary>Null if the cache did not write these bytes.</summary>
    public static CacheEntry? Decode(KvBytes stored)
    {
        if (stored.Length < ValueAt || !stored.Span.StartsWith(Magic))
            return null;
        var slides = stored.Span[SlidesAt] == 1;
        var deadlineTicks = BinaryPrimitives.ReadInt64LittleEndian(stored.Span[DeadlineAt..]);
        return new CacheEntry(slides, deadlineTicks, new ReadOnlySequence<byte>(stored.Memory[ValueAt..]));
    }

    public KvBytes Encode()
    {
        var bytes = new byte[ValueAt + Value.Length];
        Magic.CopyTo(bytes);
        bytes[SlidesAt] = Slides ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(DeadlineAt), DeadlineTicks);
        Value.CopyTo(bytes.AsSpan(ValueAt));
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }
}
