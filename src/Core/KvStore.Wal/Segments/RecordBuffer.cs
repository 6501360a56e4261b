using System.Buffers.Binary;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// A reusable buffer for one segment's encoded, unwritten records. Tracks the chain of checksums and the next offset.
/// Encoding allocates nothing once the buffer is large enough.
/// </summary>
internal sealed class RecordBuffer
{
    public const int EntryPrefixBytes = 1 + 1 + 8 + 8;
    public const int HardStatePayloadBytes = 1 + 8 + 8 + 8;
    public const int HeadPayloadBytes = 1 + 1 + 8 + 8 + 8 + 8;
    public const byte FormatVersion = 1;

    /// <summary>
    /// The largest buffer that is kept for reuse: twice WalOptions.BufferBytesMax. Only a single large entry needs
    /// more.
    /// </summary>
    private const int KeptBytesMax = 8 << 20;

    private readonly ByteWriter _bytes = new(64 << 10);

    public ulong Sequence { get; private set; }

    /// <summary>The file offset of the first byte of <see cref="Bytes"/>.</summary>
    public long Offset { get; private set; }

    /// <summary>The file offset of the next record.</summary>
    public long EndOffset => Offset + _bytes.WrittenCount;

    public uint LastChecksum { get; private set; }

    public ReadOnlySpan<byte> Bytes => _bytes.WrittenSpan;

    public void StartAt(ulong sequence, long offset, uint lastChecksum)
    {
        Check.That(_bytes.WrittenCount == 0, "all records of a segment are written before the next segment starts");
        Check.That(offset % RecordFrame.Alignment == 0, "the offset of a record is a multiple of eight");
        Sequence = sequence;
        Offset = offset;
        LastChecksum = lastChecksum;
    }

    /// <summary>Call this after <see cref="Bytes"/> has been written to the file.</summary>
    public void Written()
    {
        Offset = EndOffset;
        _bytes.Clear(KeptBytesMax);
    }

    public static long EntrySize(int dataLength) => RecordFrame.SizeOf(EntryPrefixBytes + (long)dataLength);

    public static long HardStateSize => RecordFrame.SizeOf(HardStatePayloadBytes);

    public static long SealSize => RecordFrame.SizeOf(1);

    public void AddHead(LogIndex firstIndex, WalIdentity identity, long durableBefore)
    {
        var payload = Begin(HeadPayloadBytes, RecordType.Head);
        payload[1] = FormatVersion;
        BinaryPrimitives.WriteUInt64LittleEndian(payload[2..], Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[10..], firstIndex.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[18..], identity.Cluster.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[26..], identity.Member.Value);
        End(HeadPayloadBytes, durableBefore);
    }

    public void AddHardState(in HardState state, long durableBefore)
    {
        var payload = Begin(HardStatePayloadBytes, RecordType.HardState);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[1..], state.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[9..], state.Vote.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[17..], state.Commit.Value);
        End(HardStatePayloadBytes, durableBefore);
    }

    public void AddEntry(in LogEntry entry, long durableBefore)
    {
        var length = EntryPrefixBytes + entry.Data.Length;
        var payload = Begin(length, RecordType.Entry);
        payload[1] = (byte)entry.Kind;
        BinaryPrimitives.WriteUInt64LittleEndian(payload[2..], entry.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[10..], entry.Index.Value);
        entry.Data.Span.CopyTo(payload[EntryPrefixBytes..]);
        End(length, durableBefore);
    }

    public void AddMark(LogMark mark, bool emptiesLog, long durableBefore)
    {
        var length = mark.PayloadBytes;
        var payload = Begin(length, RecordType.Mark);
        payload[1] = emptiesLog ? (byte)1 : (byte)0;
        mark.Write(payload);
        End(length, durableBefore);
    }

    public void AddSeal(long durableBefore)
    {
        Begin(1, RecordType.Seal);
        End(1, durableBefore);
    }

    private Span<byte> Begin(int payloadLength, RecordType type)
    {
        Check.That(payloadLength <= RecordFrame.PayloadBytesMax, "a record is not larger than PayloadBytesMax");
        var frame = _bytes.Take((int)RecordFrame.SizeOf(payloadLength));
        // The array is reused, so the padding may contain data of an earlier batch, which must not reach the disk.
        frame[^RecordFrame.Alignment..].Clear();
        var payload = frame.Slice(RecordFrame.HeaderBytes, payloadLength);
        payload[0] = (byte)type;
        return payload;
    }

    private void End(int payloadLength, long durableBefore)
    {
        var size = (int)RecordFrame.SizeOf(payloadLength);
        var offset = EndOffset - size;
        Check.That(durableBefore <= offset, "the synced part of a segment ends before the new record");
        var frame = _bytes.Written(_bytes.WrittenCount - size, size);
        LastChecksum = RecordFrame.Finish(frame, payloadLength, Sequence, offset, LastChecksum, durableBefore);
    }
}
