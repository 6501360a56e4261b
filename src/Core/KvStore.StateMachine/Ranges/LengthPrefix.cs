using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// Writes a message field whose length is known only at the end. One byte is reserved for the length, which is usually
/// enough. A longer length moves the content, so the encoding is always the shortest one.
/// </summary>
internal static class LengthPrefix
{
    /// <summary>Returns the position where the content starts.</summary>
    public static int Begin(ByteWriter destination, int field)
    {
        destination.WriteTag(field, Wire.WireType.LengthDelimited);
        destination.WriteByte(0);
        return destination.WrittenCount;
    }

    public static void End(ByteWriter destination, int start)
    {
        var length = destination.WrittenCount - start;
        var extra = Wire.VarintSize((ulong)length) - 1;
        if (extra > 0)
        {
            destination.Take(extra);
            destination.Written(start, length).CopyTo(destination.Written(start + extra, length));
        }

        Wire.WriteVarint(destination.Written(start - 1, extra + 1), (ulong)length);
    }
}
