using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// A run of consecutive entries. Each slot is written once, because growing and truncating create a new array. So
/// memory that was handed out never changes.
/// </summary>
internal sealed class LogChunk
{
    // Memory is freed in whole chunks. They are large enough to keep the list of chunks short, and small enough that a
    // compaction leaves little unfreed (at most BytesMax, or one entry).
    public const int EntriesMax = 1024;
    private const long BytesMax = 1 << 20;

    private LogEntry[] _entries;

    public LogChunk(LogIndex first)
    {
        First = first;
        _entries = new LogEntry[16];
    }

    private LogChunk(LogIndex first, ReadOnlySpan<LogEntry> entries)
    {
        First = first;
        _entries = new LogEntry[Math.Clamp(entries.Length * 2, 16, EntriesMax)];
        foreach (ref readonly var entry in entries)
            Add(entry);
    }

    public LogIndex First { get; }

    public int Count { get; private set; }

    public long Bytes { get; private set; }

    public LogIndex Last => new(First.Value + (ulong)Count - 1);

    public bool IsFull => Count >= EntriesMax || Bytes >= BytesMax;

    public ref readonly LogEntry this[LogIndex index] => ref _entries[(int)(index.Value - First.Value)];

    public void Add(in LogEntry entry)
    {
        if (Count == _entries.Length)
            Array.Resize(ref _entries, Math.Min(_entries.Length * 2, EntriesMax));
        _entries[Count++] = entry;
        Bytes += entry.CostBytes;
    }

    public ReadOnlyMemory<LogEntry> Slice(LogIndex from, int count) =>
        _entries.AsMemory((int)(from.Value - First.Value), count);

    public LogChunk CopyUpTo(LogIndex last) => new(First, _entries.AsSpan(0, (int)(last.Value - First.Value) + 1));
}
