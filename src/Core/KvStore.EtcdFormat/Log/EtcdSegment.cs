using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.EtcdFormat;

/// <summary>
/// Reads the records of one file of etcd's log. The file is not trusted; damage is a <see cref="StorageException"/>
/// with the offset.
/// </summary>
/// <remarks>
/// <code>
/// frame   8 bytes little-endian: bits 0-55 the record's length; if bit 63 is set, bits 56-58 count the padding.
///         Zero ends the file.
/// record  protobuf: type (1), checksum (2), data (3); then the padding, to a multiple of 8 bytes
/// </code>
/// One CRC-32C runs over the data of all records, across files. The first record of a file carries it over.
/// </remarks>
internal sealed class EtcdSegment(IFile file, string path, uint? checksumBefore, bool isLast)
{
    private const int FrameBytes = 8;

    /// <summary>A disk writes this many bytes entirely or not at all. etcd assumes the same.</summary>
    private const int SectorBytes = 512;

    /// <summary>The size of one read: large enough to be cheap. The buffer grows for a larger record.</summary>
    private const int ReadBytes = 1 << 20;

    /// <summary>
    /// The most bytes before a record's data: type, checksum and data length, each with its protobuf tag.
    /// </summary>
    private const int RecordHeadBytesMax = 2 + 6 + 6;

    private readonly long _length = file.Length;
    private byte[] _buffer = [];
    private long _bufferStart;
    private int _bufferCount;
    private long _offset;
    private long _next;

    /// <summary>The checksum of all data so far.</summary>
    public uint Checksum { get; private set; }

    /// <summary>
    /// True if the file begins like a log segment of etcd. The name cannot tell, because KvStore's segments have the
    /// same names.
    /// </summary>
    public static bool IsOfEtcd(IFile file)
    {
        Span<byte> head = stackalloc byte[FrameBytes + 2];
        return file.ReadAt(0, head) == head.Length
            && head[1..7] is [0, 0, 0, 0, 0, 0]
            && head[FrameBytes..] is [0x08, (byte)EtcdRecordKind.Checksum];
    }

    /// <summary>
    /// Reads the next record, whose data is valid until the next call. False at the end, and at a write that a crash
    /// has torn.
    /// </summary>
    public bool TryRead(out EtcdRecordKind kind, out ReadOnlySpan<byte> data)
    {
        kind = default;
        data = default;
        _offset = _next;
        var frame =
            _length - _offset < FrameBytes ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(At(_offset, FrameBytes));
        if (frame == 0)
        {
            // etcd takes any zero length for the end of the log. But if the rest of the sector has data, the zero is
            // damage, and stopping would lose later records.
            var rest = At(_offset, (int)Math.Min(SectorBytes - (_offset % SectorBytes), _length - _offset));
            var isEnd = _offset > 0 && (rest.Length < FrameBytes || !rest.ContainsAnyExcept((byte)0));
            return isEnd ? false : throw Damaged("a record has no length");
        }

        var length = (long)(frame & ((1UL << 56) - 1));
        var padding = (int)(-length & 7);
        if (frame >> 56 != (padding == 0 ? 0 : 0x80UL | (uint)padding) || length > Array.MaxLength - FrameBytes)
            throw Damaged("a record has an invalid length");
        var whole = At(_offset + FrameBytes, (int)Math.Min(length + padding, _length - _offset - FrameBytes));
        if (whole.Length == length + padding && TryAccept(whole[..(int)length], out kind, out data))
        {
            _next = _offset + FrameBytes + whole.Length;
            return true;
        }

        var isTorn =
            isLast
            && _offset > 0
            && (whole.Length < length + padding || HasUnwrittenSector(whole))
            && !HasOtherLength(whole, length);
        return isTorn ? false : throw Damaged("a record is incomplete, or its checksum does not match");
    }

    /// <summary>The error for the last record that was read.</summary>
    public StorageException Damaged(string what) =>
        new(StorageFailure.Corrupt, $"the log is damaged: {path}, offset {_offset}: {what}");

    private bool TryAccept(ReadOnlySpan<byte> encoded, out EtcdRecordKind kind, out ReadOnlySpan<byte> data)
    {
        var isValid = WireMessage.TryRead(encoded, out var record);
        kind = (EtcdRecordKind)Math.Min(record.Number(1), byte.MaxValue);
        data = record.Bytes(3);
        var stored = record.Number(2);
        var expected = _offset == 0 ? checksumBefore ?? (uint)stored : Crc32C.Append(Checksum, data);
        if (!isValid || stored != expected || (kind == EtcdRecordKind.Checksum) != (_offset == 0))
            return false;
        Checksum = expected;
        return true;
    }

    /// <summary>
    /// True if the record has a sector of only zeros. etcd fills the file with zeros in advance, so that is how a torn
    /// write looks.
    /// </summary>
    private bool HasUnwrittenSector(ReadOnlySpan<byte> record)
    {
        for (var at = _offset + FrameBytes; !record.IsEmpty; )
        {
            var piece = (int)Math.Min(SectorBytes - (at % SectorBytes), record.Length);
            if (!record[..piece].ContainsAnyExcept((byte)0))
                return true;
            record = record[piece..];
            at += piece;
        }

        return false;
    }

    /// <summary>
    /// True if the record's own fields imply a length other than the one in its length prefix, which no checksum
    /// covers. A damaged prefix can make the record extend into the zeros at the file's end; etcd takes that for a torn
    /// write and drops all later records.
    /// </summary>
    private static bool HasOtherLength(ReadOnlySpan<byte> record, long length)
    {
        var head = record[..Math.Min(record.Length, RecordHeadBytesMax)];
        var rest = head;
        var dataBytes = 0UL;
        foreach (var tag in (ReadOnlySpan<byte>)[0x08, 0x10, 0x1a])
        {
            if (rest.IsEmpty || rest[0] != tag)
                return false;
            rest = rest[1..];
            if (!Wire.TryReadVarint(ref rest, out dataBytes))
                return false;
        }

        var headBytes = head.Length - rest.Length;
        // A varint that ends with a zero byte was cut off by an unwritten sector, so its value proves nothing.
        return head[headBytes - 1] != 0 && (ulong)headBytes + dataBytes != (ulong)length;
    }

    private ReadOnlySpan<byte> At(long offset, int count)
    {
        if (offset + count > _bufferStart + _bufferCount)
        {
            if (_buffer.Length < count)
                _buffer = new byte[Math.Max(count, Math.Min(ReadBytes, _length))];
            _bufferCount = file.ReadAt(offset, _buffer);
            _bufferStart = offset;
            if (_bufferCount < count)
                throw Damaged("the file became shorter while it was read");
        }

        return _buffer.AsSpan((int)(offset - _bufferStart), count);
    }
}

/// <summary>The types of records in etcd's log, with etcd's numbers.</summary>
internal enum EtcdRecordKind
{
    None = 0,

    /// <summary>Protobuf fields: member ID (1), cluster ID (2).</summary>
    Metadata = 1,

    /// <summary>Protobuf fields: type (1), term (2), index (3), data (4).</summary>
    Entry = 2,

    /// <summary>Protobuf fields: term (1), vote (2), commit index (3).</summary>
    HardState = 3,

    /// <summary>No data; the first record of each file.</summary>
    Checksum = 4,

    /// <summary>Protobuf fields: index (1), term (2), and a message (3) with voters (1) and learners (2).</summary>
    Snapshot = 5,
}
