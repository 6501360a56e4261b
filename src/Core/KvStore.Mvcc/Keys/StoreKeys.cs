using System.Buffers.Binary;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Encodes the keys of Mvcc's two tables. Revision table: <c>R</c> main(8) sub(8) → the encoded pair. Key table:
/// <c>k</c> key main(8) sub(8) → <see cref="KeyTableRow"/>. Numbers are big-endian, so that they sort in revision
/// order.
/// </summary>
/// <remarks>
/// The <c>k</c> table is almost in key order. Rows of two keys may be mixed if one key is a prefix of the other;
/// <see cref="StoreLoading"/> handles this.
/// </remarks>
internal static class StoreKeys
{
    /// <summary>
    /// The revision table's prefix, which sorts before all other tables. An apply batch writes only the highest
    /// revisions and rows of later tables. So new SST files never overlap old values, and RocksDB's compaction does not
    /// rewrite them (ADR 0002).
    /// </summary>
    public const byte RevisionTable = (byte)'R';

    /// <summary>The revision table's prefix in version 0.1.0, whose stores are not supported.</summary>
    public const byte FormerRevisionTable = (byte)'r';
    public const byte KeyTable = (byte)'k';
    public const int RevisionBytes = 16;
    public const int RevisionKeyBytes = 1 + RevisionBytes;

    public static void WriteRevisionKey(Span<byte> destination, ItemRevision revision)
    {
        destination[0] = RevisionTable;
        WriteRevision(destination[1..], revision);
    }

    public static ItemRevision ReadRevisionKey(ReadOnlySpan<byte> key)
    {
        Check.That(
            key.Length == RevisionKeyBytes && key[0] == RevisionTable,
            "a key of the revision table is well-formed"
        );
        return ReadRevision(key[1..]);
    }

    public static void WriteKeyKey(ByteWriter destination, ReadOnlySpan<byte> key, ItemRevision revision)
    {
        destination.Clear();
        destination.WriteByte(KeyTable);
        destination.Write(key);
        WriteRevision(destination.Take(RevisionBytes), revision);
    }

    public static ReadOnlySpan<byte> ReadKeyKey(ReadOnlySpan<byte> row, out ItemRevision revision)
    {
        Check.That(row.Length > RevisionKeyBytes && row[0] == KeyTable, "a key of the key table is well-formed");
        revision = ReadRevision(row[^RevisionBytes..]);
        return row[1..^RevisionBytes];
    }

    private static void WriteRevision(Span<byte> destination, ItemRevision revision)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, revision.Main.Value);
        BinaryPrimitives.WriteInt64BigEndian(destination[8..], revision.Sub);
    }

    public static ItemRevision ReadRevision(ReadOnlySpan<byte> bytes) =>
        new(new Revision(BinaryPrimitives.ReadInt64BigEndian(bytes)), BinaryPrimitives.ReadInt64BigEndian(bytes[8..]));
}

/// <summary>
/// A row of the key table (<c>k</c>): what startup needs to index one version. Four varints: created revision, version
/// (0 = tombstone), lease, length of the stored pair.
/// </summary>
internal static class KeyTableRow
{
    public const int BytesMax = 4 * Wire.VarintBytesMax;

    public static int Write(Span<byte> destination, in VersionRecord record)
    {
        var length = Wire.WriteVarint(destination, (ulong)record.Created);
        length += Wire.WriteVarint(destination[length..], (ulong)record.Version);
        length += Wire.WriteVarint(destination[length..], (ulong)record.Lease);
        return length + Wire.WriteVarint(destination[length..], (ulong)record.StoredBytes);
    }

    public static VersionRecord Read(ItemRevision revision, ReadOnlySpan<byte> row)
    {
        var created = ReadNumber(ref row);
        var version = ReadNumber(ref row);
        var lease = ReadNumber(ref row);
        var storedBytes = ReadNumber(ref row);
        return new VersionRecord
        {
            Main = revision.Main.Value,
            Sub = checked((int)revision.Sub),
            Created = created,
            Version = version,
            Lease = lease,
            StoredBytes = checked((int)storedBytes),
        };
    }

    /// <summary>Reads what a row says about the stored pair. False if the row is malformed.</summary>
    public static bool TryReadSize(ReadOnlySpan<byte> row, out int storedBytes, out bool isTombstone)
    {
        Span<ulong> numbers = stackalloc ulong[4];
        var isRead = true;
        foreach (ref var number in numbers)
            isRead = isRead && Wire.TryReadVarint(ref row, out number);
        isTombstone = numbers[1] == 0;
        storedBytes = int.CreateSaturating(numbers[3]);
        return isRead && storedBytes < int.MaxValue;
    }

    private static long ReadNumber(ref ReadOnlySpan<byte> row)
    {
        Check.That(Wire.TryReadVarint(ref row, out var number), "a row of the key table has four numbers");
        return (long)number;
    }
}
