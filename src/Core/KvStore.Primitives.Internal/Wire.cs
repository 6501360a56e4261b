using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace KvStore.Primitives;

/// <summary>
/// The protobuf wire format (varints, tags, length-delimited fields) on spans, for the few frequent messages that are
/// copied instead of decoded. Reading invalid bytes never throws; it returns false.
/// </summary>
public static class Wire
{
    public const int VarintBytesMax = 10;

    public enum WireType
    {
        Varint = 0,
        Fixed64 = 1,
        LengthDelimited = 2,
        Fixed32 = 5,
    }

    public static int VarintSize(ulong value) => (int)((System.Numerics.BitOperations.Log2(value | 1) * 9 + 73) / 64);

    public static int WriteVarint(Span<byte> destination, ulong value)
    {
        var i = 0;
        while (value >= 0x80)
        {
            destination[i++] = (byte)(value | 0x80);
            value >>= 7;
        }

        destination[i++] = (byte)value;
        return i;
    }

    public static void WriteVarint(this ByteWriter writer, ulong value)
    {
        var span = writer.GetSpan(VarintBytesMax);
        writer.Advance(WriteVarint(span, value));
    }

    public static void WriteTag(this ByteWriter writer, int field, WireType type) =>
        writer.WriteVarint(((ulong)field << 3) | (uint)type);

    /// <summary>Writes an int64 or uint64 field; omits the default value, as proto3 does.</summary>
    public static void WriteInt64Field(this ByteWriter writer, int field, long value)
    {
        if (value == 0)
            return;
        writer.WriteTag(field, WireType.Varint);
        writer.WriteVarint((ulong)value);
    }

    public static void WriteBoolField(this ByteWriter writer, int field, bool value)
    {
        if (value)
            writer.WriteInt64Field(field, 1);
    }

    /// <summary>Writes a bytes or string field; omits an empty one, as proto3 does.</summary>
    public static void WriteBytesField(this ByteWriter writer, int field, ReadOnlySpan<byte> value)
    {
        if (!value.IsEmpty)
            writer.WriteMessageField(field, value);
    }

    /// <summary>Writes an encoded message, even an empty one, because its presence has a meaning.</summary>
    public static void WriteMessageField(this ByteWriter writer, int field, ReadOnlySpan<byte> encoded)
    {
        writer.WriteTag(field, WireType.LengthDelimited);
        writer.WriteVarint((ulong)encoded.Length);
        writer.Write(encoded);
    }

    public static bool TryReadVarint(scoped ref ReadOnlySpan<byte> source, out ulong value)
    {
        (value, var length) = ReadVarint(source);
        source = source[length..];
        return length > 0;
    }

    /// <summary>
    /// Reads the next field: a number for varint and fixed types, the bytes for a length-delimited one. False if the
    /// bytes are not a valid field; the other results and <paramref name="source"/> are then undefined. Groups are not
    /// supported.
    /// </summary>
    // Inlined, and no argument is passed on by reference, so that the caller's loop stays in registers: a request is
    // read several times.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryReadField(
        scoped ref ReadOnlySpan<byte> source,
        out int field,
        out WireType type,
        out ulong number,
        out ReadOnlySpan<byte> bytes
    )
    {
        var head =
            source is [< 0x80 and var tag, < 0x80 and var small, ..]
            && (WireType)(tag & 7) is WireType.Varint or WireType.LengthDelimited
                ? new FieldHead(tag, 2, small)
                : ReadHead(source);
        field = (int)(head.Tag >> 3);
        type = (WireType)(head.Tag & 7);
        number = head.Number;
        bytes = default;
        source = source[head.Length..];
        if (type != WireType.LengthDelimited)
            return field != 0;
        if (number > (ulong)source.Length)
            return false;
        bytes = source[..(int)number];
        source = source[(int)number..];
        number = 0;
        return field != 0;
    }

    /// <summary>
    /// Reads a field's tag and the number after it. Returns the default value if the bytes are invalid.
    /// </summary>
    private static FieldHead ReadHead(ReadOnlySpan<byte> source)
    {
        var (tag, tagLength) = ReadVarint(source);
        if (tagLength == 0 || tag > uint.MaxValue)
            return default;
        var rest = source[tagLength..];
        var (number, length) = (WireType)(tag & 7) switch
        {
            WireType.Varint or WireType.LengthDelimited => ReadVarint(rest),
            WireType.Fixed64 when rest.Length >= sizeof(ulong) => (
                BinaryPrimitives.ReadUInt64LittleEndian(rest),
                sizeof(ulong)
            ),
            WireType.Fixed32 when rest.Length >= sizeof(uint) => (
                BinaryPrimitives.ReadUInt32LittleEndian(rest),
                sizeof(uint)
            ),
            _ => (0UL, 0),
        };
        return length == 0 ? default : new FieldHead((uint)tag, tagLength + length, number);
    }

    /// <summary>Returns a length of zero if the bytes are not a valid varint.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static (ulong Value, int Length) ReadVarint(ReadOnlySpan<byte> source)
    {
        var value = 0UL;
        for (var i = 0; i < source.Length && i < VarintBytesMax; i++)
        {
            var b = source[i];
            // Only one bit of the tenth byte belongs to a 64-bit number; decoders ignore its other bits.
            value |= (ulong)(b & 0x7F) << (7 * i);
            if (b < 0x80)
                return (value, i + 1);
        }

        return (value, 0);
    }

    /// <summary>
    /// A field's tag and the number after it, which is its value or the length of its bytes. Length counts the bytes of
    /// both.
    /// </summary>
    private readonly record struct FieldHead(uint Tag, int Length, ulong Number);
}
