using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// A run of consecutive entries. Each slot is written once, because growing and truncating create a new array. So memory that was handed out never changes.
/// A full chunk of applied entries can be unloaded: it then knows only their terms and kinds, and their data is on disk.
/// </summary>
internal sealed class LogChunk
{
    // Memory is freed in whole chunks. They are large enough to keep the list of chunks short, and small enough that a compaction
    // leaves little unfreed (at most this size, or one entry).
    public const int EntriesMax = 1024;
    private const long BytesMax = 1 << 20;

    // Unloaded: without data, and only the first entry if all have its term and kind.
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

    /// <summary>A chunk from disk is sent as one append, so only a single entry may be larger than <see cref="BytesMax"/>.</summary>
    public bool HasRoomFor(in LogEntry entry) => Bytes + entry.CostBytes <= BytesMax;

    public bool IsLoaded { get; private set; } = true;

    /// <summary>After <see cref="Unload"/>, only the term and the kind of the entry are valid.</summary>
    public ref readonly LogEntry this[LogIndex index] => ref _entries[_entries.Length == 1 ? 0 : (int)(index.Value - First.Value)];

    public void Unload()
    {
        var entries = _entries.AsSpan(0, Count);
        var areAlike = true;
        foreach (ref readonly var entry in entries)
            areAlike &= entry.Term == entries[0].Term && entry.Kind == entries[0].Kind;
        var bare = new LogEntry[areAlike ? 1 : Count];
        for (var i = 0; i < bare.Length; i++)
            bare[i] = entries[i] with { Data = default };
        (_entries, IsLoaded) = (bare, false);
    }

    public void Add(in LogEntry entry)
    {
        if (Count == _entries.Length)
            Array.Resize(ref _entries, Math.Min(_entries.Length * 2, EntriesMax));
        _entries[Count++] = entry;
        Bytes += entry.CostBytes;
    }

    public ReadOnlyMemory<LogEntry> Slice(LogIndex from, int count) => _entries.AsMemory((int)(from.Value - First.Value), count);

    /// <summary>A copy of the chunk with only the entries up to <paramref name="last"/>.</summary>
    public LogChunk CopyUpTo(LogIndex last) => new(First, _entries.AsSpan(0, (int)(last.Value - First.Value) + 1));
}
