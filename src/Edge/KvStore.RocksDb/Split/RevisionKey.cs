using System.Buffers.Binary;

namespace KvStore.RocksDb;

/// <summary>
/// Recognizes the keys of Mvcc's table of revisions: <c>R</c> main(8) sub(8), big-endian. Here, a revision is these
/// sixteen bytes as one number.
/// </summary>
internal static class RevisionKey
{
    public const int Bytes = 17;

    public static ReadOnlySpan<byte> TableStart => "R"u8;

    public static ReadOnlySpan<byte> TableEnd => "S"u8;

    public static bool IsInTable(ReadOnlySpan<byte> key) => key.StartsWith(TableStart);

    public static bool TryRead(ReadOnlySpan<byte> key, out UInt128 revision)
    {
        var isRevision = key.Length == Bytes && IsInTable(key);
        revision = isRevision ? BinaryPrimitives.ReadUInt128BigEndian(key[1..]) : 0;
        return isRevision;
    }

    public static ulong MainOf(UInt128 revision) => (ulong)(revision >> 64);

    /// <summary>Reads a key of the table. A key of another length is cut, or filled with zeros.</summary>
    public static UInt128 Nearest(byte[] key)
    {
        Array.Resize(ref key, Bytes);
        return BinaryPrimitives.ReadUInt128BigEndian(key.AsSpan(1));
    }

    public static void Write(UInt128 revision, Span<byte> key)
    {
        TableStart.CopyTo(key);
        BinaryPrimitives.WriteUInt128BigEndian(key[1..], revision);
    }
}
