namespace KvStore.Wal;

/// <summary>A place in the log's files: the sequence number of a segment, and the offset of a record in it.</summary>
public readonly record struct LogPlace(ulong Sequence, long Offset)
{
    public bool IsAfter(LogPlace other) => (Sequence, Offset).CompareTo((other.Sequence, other.Offset)) > 0;

    /// <summary>
    /// One word, which threads can share. Offsets fit, as they do into the field "durable" of a record.
    /// </summary>
    internal ulong Pack() => (Sequence << 32) | (ulong)(Offset / RecordFrame.Alignment);

    internal static LogPlace Unpack(ulong word) => new(word >> 32, (long)(uint)word * RecordFrame.Alignment);
}
