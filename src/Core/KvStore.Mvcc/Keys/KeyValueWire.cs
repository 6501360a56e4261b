using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// The wire form of <c>mvccpb.KeyValue</c> (key = 1, create_revision = 2, mod_revision = 3, version = 4, value = 5,
/// lease = 6). It is also the stored form: fields in order, without default values, byte for byte as etcd's encoder
/// writes it.
/// </summary>
public static class KeyValueWire
{
    private const int KeyField = 1;
    private const int CreatedField = 2;
    private const int ModifiedField = 3;
    private const int VersionField = 4;
    private const int ValueField = 5;
    private const int LeaseField = 6;

    /// <summary>Appends a pair without its value, for a keys-only range. All its data comes from the index.</summary>
    public static void WriteKeyOnly(ByteWriter destination, ReadOnlySpan<byte> key, in KeyVersion version)
    {
        destination.WriteBytesField(KeyField, key);
        destination.WriteInt64Field(CreatedField, version.Created.Value);
        destination.WriteInt64Field(ModifiedField, version.Modified.Main.Value);
        destination.WriteInt64Field(VersionField, version.Version);
        destination.WriteInt64Field(LeaseField, version.Lease.Value);
    }

    public static int SizeOfKeyOnly(ReadOnlySpan<byte> key, in KeyVersion version) =>
        SizeOfBytes(key)
        + SizeOfNumber(version.Created.Value)
        + SizeOfNumber(version.Modified.Main.Value)
        + SizeOfNumber(version.Version)
        + SizeOfNumber(version.Lease.Value);

    /// <summary>
    /// The size of the encoded pair in bytes. All field numbers are below 16, so every tag is one byte.
    /// </summary>
    internal static int SizeOf(ReadOnlySpan<byte> key, in VersionRecord record, ReadOnlySpan<byte> value) =>
        SizeOfBytes(key)
        + SizeOfNumber(record.Created)
        + SizeOfNumber(record.Main)
        + SizeOfNumber(record.Version)
        + SizeOfBytes(value)
        + SizeOfNumber(record.Lease);

    /// <summary>
    /// The length of a version's key plus its value; zero for a tombstone. It is derived from the stored size by
    /// inverting <see cref="SizeOf"/>, so no value is read. Unlike the stored size, it does not grow with the revision.
    /// </summary>
    internal static int LiveBytes(int keyBytes, in VersionRecord record)
    {
        if (record.IsTombstone)
            return 0;
        var numbers =
            SizeOfNumber(record.Created)
            + SizeOfNumber(record.Main)
            + SizeOfNumber(record.Version)
            + SizeOfNumber(record.Lease);
        var lengthAndValue = record.StoredBytes - (1 + Wire.VarintSize((ulong)keyBytes) + keyBytes) - numbers - 1;
        if (lengthAndValue <= 0)
            return keyBytes;
        var lengthBytes = 1;
        while (Wire.VarintSize((ulong)(lengthAndValue - lengthBytes)) > lengthBytes)
            lengthBytes++;
        return keyBytes + lengthAndValue - lengthBytes;
    }

    /// <summary>Writes the pair of a put to a span of exactly its size.</summary>
    internal static void Write(
        Span<byte> destination,
        ReadOnlySpan<byte> key,
        in VersionRecord record,
        ReadOnlySpan<byte> value
    )
    {
        WriteBytes(ref destination, KeyField, key);
        WriteNumber(ref destination, CreatedField, record.Created);
        WriteNumber(ref destination, ModifiedField, record.Main);
        WriteNumber(ref destination, VersionField, record.Version);
        WriteBytes(ref destination, ValueField, value);
        WriteNumber(ref destination, LeaseField, record.Lease);
        Check.That(destination.IsEmpty, "an encoded pair has the computed size");
    }

    /// <summary>
    /// The size of a delete event's pair in bytes. The first <paramref name="storedBytes"/> are the stored tombstone.
    /// </summary>
    internal static int SizeOfDeleted(ReadOnlySpan<byte> key, long main, out int storedBytes)
    {
        storedBytes = SizeOfBytes(key);
        return storedBytes + SizeOfNumber(main);
    }

    /// <summary>
    /// Writes the pair of a delete: the key, which is also the stored tombstone, and then mod_revision, which only the
    /// event has.
    /// </summary>
    internal static void WriteDeleted(Span<byte> destination, ReadOnlySpan<byte> key, long main)
    {
        WriteBytes(ref destination, KeyField, key);
        WriteNumber(ref destination, ModifiedField, main);
        Check.That(destination.IsEmpty, "an encoded pair has the computed size");
    }

    /// <summary>The position of the key in a stored pair. A tombstone contains only the key.</summary>
    internal static Range KeyOf(ReadOnlySpan<byte> stored, out bool isTombstone)
    {
        var rest = stored;
        var isKey =
            Wire.TryReadField(ref rest, out var field, out var type, out _, out var key)
            && field == KeyField
            && type == Wire.WireType.LengthDelimited;
        Check.That(isKey, "a stored pair starts with its key");
        isTombstone = rest.IsEmpty;
        var end = stored.Length - rest.Length;
        return (end - key.Length)..end;
    }

    private static int SizeOfNumber(long number) => number == 0 ? 0 : 1 + Wire.VarintSize((ulong)number);

    private static int SizeOfBytes(ReadOnlySpan<byte> bytes) =>
        bytes.IsEmpty ? 0 : 1 + Wire.VarintSize((ulong)bytes.Length) + bytes.Length;

    private static void WriteNumber(ref Span<byte> destination, int field, long number)
    {
        if (number == 0)
            return;
        destination[0] = (byte)((field << 3) | (int)Wire.WireType.Varint);
        destination = destination[(1 + Wire.WriteVarint(destination[1..], (ulong)number))..];
    }

    private static void WriteBytes(ref Span<byte> destination, int field, ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
            return;
        destination[0] = (byte)((field << 3) | (int)Wire.WireType.LengthDelimited);
        destination = destination[(1 + Wire.WriteVarint(destination[1..], (ulong)bytes.Length))..];
        bytes.CopyTo(destination);
        destination = destination[bytes.Length..];
    }
}
