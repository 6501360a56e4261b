using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>The entries after the start of the log, and how far they are committed, handed out and applied.</summary>
/// <remarks>
/// Start &lt;= Applied &lt;= Applying &lt;= Committed &lt;= Last, and Applying &lt;= Persisted &lt;= Last (RAFT-3,
/// RAFT-6 in INVARIANTS.md). Entries handed out as memory never change afterwards, see <see cref="LogChunk"/>. Applied
/// entries leave the memory; only their terms stay, so a long log on disk costs none.
/// </remarks>
internal sealed class RaftLog
{
    private readonly List<LogChunk> _chunks = [];
    private readonly TermRuns _terms = new();
    private readonly int _chunkEntriesMax;

    /// <summary>
    /// Creates a log with the entries after (<paramref name="startIndex"/>, <paramref name="startTerm"/>) in memory.
    /// Earlier entries are only on disk.
    /// </summary>
    public RaftLog(
        LogIndex startIndex,
        Term startTerm,
        IReadOnlyList<(LogIndex First, Term Term)> earlierTerms,
        IReadOnlyList<LogEntry> entries,
        int chunkEntriesMax = LogChunk.EntriesMax
    )
    {
        _chunkEntriesMax = chunkEntriesMax;
        Reset(startIndex, startTerm);
        if (earlierTerms.Count > 0)
            _terms.StartAfter(earlierTerms[0].First, earlierTerms[0].Term);
        foreach (var (first, term) in earlierTerms)
            _terms.Add(first, term);
        Check.That(_terms.At(startIndex) == startTerm, "the entries on disk lead up to those in memory");
        foreach (var entry in entries)
            Append(entry);
        Tail = new UnstableTail(LastIndex);
    }

    public LogIndex StartIndex => _terms.Start;

    public LogIndex FirstIndex => StartIndex.Next;

    /// <summary>The first entry in memory. Earlier ones are applied.</summary>
    public LogIndex FirstLoaded => _chunks.Count == 0 ? LastIndex.Next : LogIndex.Max(_chunks[0].First, FirstIndex);

    public LogIndex LastIndex { get; private set; }

    public Term LastTerm { get; private set; }

    public LogIndex Committed { get; private set; }

    public (LogIndex First, Term Term) CommitTerm => _terms.RunAt(Committed);

    /// <summary>The last entry handed out to the state machine.</summary>
    public LogIndex Applying { get; private set; }

    public LogIndex Applied { get; private set; }

    /// <summary>
    /// The size of the entries that were handed to the state machine but are not applied yet. All sizes here are sums
    /// of <see cref="LogEntry.CostBytes"/>.
    /// </summary>
    public long ApplyingBytes { get; private set; }

    /// <summary>The size of the entries that are committed but not applied yet.</summary>
    public long BacklogBytes { get; private set; }

    public long UncommittedBytes { get; private set; }

    /// <summary>The size of the entries in memory.</summary>
    public long LoadedBytes { get; private set; }

    public UnstableTail Tail { get; }

    public bool IsUpToDate(LogIndex index, Term term) => term > LastTerm || (term == LastTerm && index >= LastIndex);

    /// <summary>The index of the last membership change in (after, last], or null.</summary>
    public LogIndex? LastMembershipWithin(LogIndex after, LogIndex last)
    {
        var first = LogIndex.Max(after.Next, FirstLoaded);
        for (var index = last; index >= first; index = index.Previous)
        {
            if (this[index].Kind == LogEntryKind.Membership)
                return index;
        }

        return null;
    }

    // Returns the second-to-last membership change, which must be committed: a leader proposes a change only after
    // applying the previous one (RAFT-12). A crash may have lost that commit index. The member could then campaign with
    // a membership that is two changes old, whose majorities may not overlap the current ones.
    public LogIndex CommittedByMembership()
    {
        LogIndex last = default;
        LogIndex beforeLast = default;
        for (var index = FirstLoaded; index <= LastIndex; index = index.Next)
        {
            if (this[index].Kind != LogEntryKind.Membership)
                continue;
            beforeLast = last;
            last = index;
        }

        return beforeLast;
    }

    public Term? TermAt(LogIndex index) => index < StartIndex || index > LastIndex ? null : _terms.At(index);

    public bool Matches(LogIndex index, Term term) => TermAt(index) == term;

    public ref readonly LogEntry this[LogIndex index] => ref ChunkOf(index)[index];

    public void Append(in LogEntry entry)
    {
        Check.That(entry.Index == LastIndex.Next, "the log has no gap");
        Check.That(entry.Term >= LastTerm, "terms never decrease along the log");
        if (_chunks.Count == 0 || IsFull(_chunks[^1]))
            _chunks.Add(new LogChunk(entry.Index));
        _chunks[^1].Add(entry);
        LastIndex = entry.Index;
        LastTerm = entry.Term;
        _terms.Add(entry.Index, entry.Term);
        LoadedBytes += entry.CostBytes;
        UncommittedBytes += entry.CostBytes;
    }

    /// <summary>Removes every entry after <paramref name="last"/>. Committed entries are never removed.</summary>
    public void TruncateAfter(LogIndex last)
    {
        Check.That(last >= Committed && last >= StartIndex, "a committed entry is never overwritten");
        UncommittedBytes -= CostBytes(last, LastIndex);
        while (_chunks.Count > 0 && _chunks[^1].Last > last)
        {
            var chunk = _chunks[^1];
            _chunks.RemoveAt(_chunks.Count - 1);
            LoadedBytes -= chunk.Bytes;
            if (chunk.First > last)
                continue;
            var kept = chunk.CopyUpTo(last);
            _chunks.Add(kept);
            LoadedBytes += kept.Bytes;
        }

        _terms.CutFrom(last.Next);
        LastTerm = _terms.At(last);
        LastIndex = last;
        Tail.TruncatedAfter(last);
    }

    /// <summary>
    /// The last index up to <paramref name="upTo"/> whose term is at most <paramref name="term"/>. Works because terms
    /// never decrease along the log.
    /// </summary>
    public LogIndex LastWithTermAtMost(LogIndex upTo, Term term)
    {
        if (upTo > LastIndex || upTo <= StartIndex)
            return LogIndex.Min(upTo, LastIndex);
        var low = StartIndex.Value;
        var high = upTo.Value;
        while (low < high)
        {
            var middle = high - ((high - low) / 2);
            if (TermAt(new LogIndex(middle)) <= term)
                low = middle;
            else
                high = middle - 1;
        }

        return new LogIndex(low);
    }

    /// <summary>
    /// At least one entry, starting at <paramref name="from"/>. Their total size is at most
    /// <paramref name="bytesMax"/>, unless the first one alone is larger.
    /// </summary>
    public ReadOnlyMemory<LogEntry> Slice(LogIndex from, long bytesMax)
    {
        var chunk = ChunkOf(from);
        var count = 1;
        var bytes = chunk[from].CostBytes;
        for (var index = from.Next; index <= chunk.Last; index = index.Next, count++)
        {
            bytes += chunk[index].CostBytes;
            if (bytes > bytesMax)
                break;
        }

        return chunk.Slice(from, count);
    }

    /// <summary>
    /// Frees the memory of applied entries, oldest first: all up to <paramref name="upTo"/>, and more while memory use
    /// exceeds <paramref name="bytesMax"/>.
    /// </summary>
    public void Unload(LogIndex upTo, long bytesMax)
    {
        while (_chunks is [var chunk, ..] && chunk.Last <= Applied && IsFull(chunk))
        {
            if (chunk.Last > upTo && LoadedBytes <= bytesMax)
                return;
            DropFirstChunk();
        }
    }

    public bool CommitTo(LogIndex index)
    {
        if (index <= Committed)
            return false;
        Check.That(index <= LastIndex, "the commit index is not above the last entry of the log");
        var bytes = CostBytes(Committed, index);
        BacklogBytes += bytes;
        UncommittedBytes -= bytes;
        Committed = index;
        return true;
    }

    /// <summary>
    /// Hands out entries that are committed and on disk, as long as the size of the unapplied entries is below the
    /// limit.
    /// </summary>
    public void TakeEntriesToApply(List<LogEntry> destination, long bytesMax)
    {
        var upTo = LogIndex.Min(Committed, Tail.Persisted);
        while (Applying < upTo && ApplyingBytes < bytesMax)
        {
            ref readonly var entry = ref this[Applying.Next];
            destination.Add(entry);
            ApplyingBytes += entry.CostBytes;
            Applying = entry.Index;
        }
    }

    public void AppliedTo(LogIndex index)
    {
        Check.That(
            index >= Applied && index <= Applying,
            "entries are applied in order, and only after they were handed out"
        );
        var bytes = CostBytes(Applied, index);
        ApplyingBytes -= bytes;
        BacklogBytes -= bytes;
        Applied = index;
    }

    public void TakeEntriesToAppend(List<LogEntry> destination)
    {
        for (var index = Tail.HandedOut.Next; index <= LastIndex; index = index.Next)
            destination.Add(this[index]);
        Tail.HandOut(LastIndex);
    }

    /// <summary>
    /// Removes entries up to the index. The chunk that contains the index stays in memory, but its removed entries are
    /// never read.
    /// </summary>
    public void Compact(LogIndex upTo)
    {
        if (upTo <= StartIndex)
            return;
        Check.That(upTo <= Applied, "only applied entries are removed from the log");
        _terms.ForgetBelow(upTo);
        while (_chunks is [var chunk, ..] && chunk.Last <= upTo)
            DropFirstChunk();
    }

    /// <summary>Empties the log and starts it after a snapshot that is already installed.</summary>
    public void RestartAfter(LogIndex index, Term term)
    {
        Check.That(index > Committed, "a snapshot moves the log forward");
        Reset(index, term);
        Tail.Restart(index);
    }

    /// <summary>Sets the commit and applied indexes that were read from disk at startup.</summary>
    public void Restore(LogIndex committed, LogIndex applied)
    {
        Committed = committed;
        Applied = Applying = applied;
        BacklogBytes = CostBytes(applied, committed);
        UncommittedBytes = CostBytes(committed, LastIndex);
    }

    private void Reset(LogIndex index, Term term)
    {
        _chunks.Clear();
        _terms.StartAfter(index, term);
        LoadedBytes = UncommittedBytes = 0;
        LastIndex = Committed = Applying = Applied = index;
        LastTerm = term;
        ApplyingBytes = BacklogBytes = 0;
    }

    private void DropFirstChunk()
    {
        LoadedBytes -= _chunks[0].Bytes;
        _chunks.RemoveAt(0);
    }

    private bool IsFull(LogChunk chunk) => chunk.IsFull || chunk.Count == _chunkEntriesMax;

    private long CostBytes(LogIndex after, LogIndex last)
    {
        long bytes = 0;
        for (var index = after.Next; index <= last; index = index.Next)
            bytes += this[index].CostBytes;
        return bytes;
    }

    private LogChunk ChunkOf(LogIndex index)
    {
        Check.That(index >= FirstLoaded && index <= LastIndex, "only entries in memory are read");
        if (index >= _chunks[^1].First)
            return _chunks[^1];
        var low = 0;
        var high = _chunks.Count - 1;
        while (low < high)
        {
            var middle = high - ((high - low) / 2);
            if (_chunks[middle].First <= index)
                low = middle;
            else
                high = middle - 1;
        }

        return _chunks[low];
    }
}
