using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Decides how much of the log is kept: for followers that were disconnected for a short time, and until the store has the
/// entries durably (N-1). Applied entries stay in memory only while they are being sent. Owned by the Consensus lane.
/// </summary>
internal sealed class LogRetention(NodeOptions options, RaftCore raft)
{
    private readonly NodeOptions _options = options;
    private readonly RaftCore _raft = raft;
    private readonly Dictionary<MemberId, LogIndex> _pins = [];

    // The positions up to which the log was removed from raft but not from disk. It is a list, because a busy member removes
    // entries again before it learns of a flush. With only the latest position, it would wait for ever for a flush that covers it.
    // Each flush clears the covered positions, so there are at most as many as entries between two flushes
    // (NodeOptions.FlushAfterEntries), and usually about a hundred.
    private readonly Queue<(LogIndex Index, Term Term)> _cuts = new();

    /// <summary>A snapshot is being sent. Keep the entries after it, because the receiver will need them; otherwise the snapshot would be useless.</summary>
    public void Pin(MemberId peer) => _pins[peer] = _raft.AppliedIndex;

    public void Unpin(MemberId peer) => _pins.Remove(peer);

    /// <summary>The log now starts after a snapshot, so earlier positions no longer matter.</summary>
    public void OnSnapshotInstalled() => _cuts.Clear();

    /// <summary>Frees the memory of entries, and removes old ones if enough new ones were applied since the last time.</summary>
    public void OnApplied()
    {
        _raft.UnloadLog(_options.LoadedLogBytesMax);
        var applied = _raft.AppliedIndex;
        var first = _raft.FirstIndex;
        if (applied < first)
            return;
        var entries = applied - first + 1;
        var entriesMax = _options.CatchUpEntries ?? LoneEntriesMax();
        var isLong = entriesMax is { } most && entries > most && entries - most > _options.CompactLogEvery;
        var isLarge = _raft.LogBytes > _options.CatchUpBytesMax;
        if (!isLong && !isLarge)
            return;
        var keep = Math.Min(entriesMax ?? entries, entries);
        if (isLarge)
            keep = Math.Min(keep, (ulong)((UInt128)entries * (ulong)(_options.CatchUpBytesMax / 2) / (ulong)_raft.LogBytes));
        Cut(new LogIndex(applied.Value - keep));
    }

    /// <summary>The store is durable up to an index. Returns the new start of the log on disk, or null if it has not changed.</summary>
    public (LogIndex Index, Term Term)? OnFlushed(LogIndex flushed)
    {
        (LogIndex Index, Term Term)? last = null;
        while (_cuts.TryPeek(out var cut) && cut.Index <= flushed)
            last = _cuts.Dequeue();
        return last;
    }

    /// <summary>Null if there are other members. A new member needs the whole log, or a snapshot; so a log without its start helps nobody.</summary>
    private ulong? LoneEntriesMax()
    {
        if (_raft.Membership is not { IsJoint: false, Voters: [_], Learners: [] })
            return null;
        return _raft.FirstIndex == LogIndex.Zero.Next ? _options.LoneCatchUpEntries : 0;
    }

    private void Cut(LogIndex upTo)
    {
        // Above twice the limit, entries are removed even during a snapshot. Its receiver then needs another one.
        if (_raft.LogBytes < 2 * _options.CatchUpBytesMax)
        {
            foreach (var pin in _pins.Values)
                upTo = LogIndex.Min(upTo, pin);
        }

        if (upTo < _raft.FirstIndex || _raft.TermAt(upTo) is not { } term)
            return;
        _raft.CompactLog(upTo);
        _cuts.Enqueue((upTo, term));
    }
}
