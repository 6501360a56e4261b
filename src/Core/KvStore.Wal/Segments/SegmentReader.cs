using KvStore.Platform;

namespace KvStore.Wal;

/// <summary>
/// Reads one segment's records until the chain of valid records ends; <see cref="SegmentTail"/> checks the rest. Every
/// length is checked against the file's size before use (D8).
/// </summary>
internal sealed class SegmentReader
{
    private readonly FileWindow _window;
    private readonly ulong _sequence;
    private int _payloadLength;
    private long _current;
    private bool _atFirst = true;

    public SegmentReader(IFile file, ulong sequence, int windowBytes = FileWindow.ChunkBytes)
    {
        _window = new FileWindow(file, windowBytes);
        _sequence = sequence;
    }

    public long FileLength => _window.Length;

    /// <summary>
    /// The offset of the next record. After the last record, the end of the log in this segment. Set it only to begin
    /// at a record.
    /// </summary>
    public long NextOffset { get; set; }

    public long CurrentOffset => _current;

    /// <summary>Everything before this offset was already synced when the current record was written.</summary>
    public long DurableBefore { get; private set; }

    /// <summary>The checksum of the current record.</summary>
    public uint LastChecksum { get; private set; }

    /// <summary>
    /// The checksum of the previous segment's last record, as the first record of this segment states it.
    /// </summary>
    public uint ChecksumBefore { get; private set; }

    /// <summary>
    /// The payload of the current record, starting with its type. Valid until the next call of this reader.
    /// </summary>
    public ReadOnlySpan<byte> Payload => _window.At(_current + RecordFrame.HeaderBytes, _payloadLength);

    /// <summary>Moves to the next record. False if no valid record continues the chain.</summary>
    public bool MoveNext()
    {
        if (!TryReadAt(NextOffset, out var frame))
            return false;
        if (_atFirst)
            ChecksumBefore = frame.Previous;
        else if (frame.Previous != LastChecksum)
            return false;
        _atFirst = false;
        LastChecksum = frame.Checksum;
        DurableBefore = frame.DurableBefore;
        _payloadLength = (int)frame.PayloadLength;
        _current = NextOffset;
        NextOffset += RecordFrame.SizeOf(frame.PayloadLength);
        return true;
    }

    /// <summary>
    /// Skips the damage at <see cref="NextOffset"/>, so that a new chain begins with the next valid record. False if
    /// the segment has none.
    /// </summary>
    public bool TrySkipDamage()
    {
        var offset = NextOffset + RecordFrame.Alignment;
        while (offset < FileLength)
        {
            try
            {
                if (MayFollowDamageAt(offset) && IsRecordAt(offset))
                    break;
                offset += RecordFrame.Alignment;
            }
            catch (StorageException failed) when (failed.Failure == StorageFailure.Io)
            {
                offset = FileWindow.NextPage(offset);
            }
        }

        if (offset >= FileLength)
            return false;
        NextOffset = offset;
        _atFirst = true;
        return true;
    }

    /// <summary>True if the bytes at an offset are a valid record for that position, whatever precedes it.</summary>
    public bool IsRecordAt(long offset) => TryReadAt(offset, out _);

    /// <summary>
    /// The checksum that a record at an offset must have if its payload has this length, which must fit into the file.
    /// </summary>
    public uint ChecksumAt(long offset, int payloadLength) =>
        RecordFrame.ChecksumOf(_window.At(offset, RecordFrame.HeaderBytes + payloadLength), _sequence, offset);

    /// <summary>The segment's bytes at an offset. Valid until the next call of this reader.</summary>
    public ReadOnlySpan<byte> Bytes(long offset, int count) => _window.At(offset, count);

    // Rules out most places without a checksum. A value of small numbers looks like many frames of long records, and
    // each of those checksums would read a large part of the segment.
    private bool MayFollowDamageAt(long offset)
    {
        if (FileLength - offset <= RecordFrame.HeaderBytes)
            return false;
        var start = _window.At(offset, RecordFrame.HeaderBytes + 1);
        var durableBefore = RecordFrame.Read(start).DurableBefore;
        // The synced end never moves back, and only the three records that begin a segment precede its first sync.
        var firstMarkOffset = RecordFrame.SizeOf(RecordBuffer.HeadPayloadBytes) + RecordBuffer.HardStateSize;
        return (RecordType)start[^1] is >= RecordType.Head and <= RecordType.Seal
            && durableBefore >= DurableBefore
            && (durableBefore > 0 || offset <= firstMarkOffset);
    }

    private bool TryReadAt(long offset, out RecordFrame frame)
    {
        frame = default;
        var behindHeader = FileLength - offset - RecordFrame.HeaderBytes;
        if (behindHeader < 0)
            return false;
        frame = RecordFrame.Read(_window.At(offset, RecordFrame.HeaderBytes));
        return frame.IsPlausible(offset, behindHeader)
            && ChecksumAt(offset, (int)frame.PayloadLength) == frame.Checksum;
    }
}
