using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// Tracks the entries that are being written to disk. For every Ready that is not yet reported as persisted, it
/// remembers the last entry and the vote.
/// </summary>
/// <remarks>
/// Persisted &lt;= HandedOut &lt;= last index. A truncation lowers the last entry of the outstanding Readies. An entry
/// that was written, overwritten and written again is on disk only after its last write (RAFT-5).
/// </remarks>
internal sealed class UnstableTail(LogIndex last)
{
    private readonly List<Outstanding> _outstanding = [];

    public LogIndex Persisted { get; private set; } = last;

    public LogIndex HandedOut { get; private set; } = last;

    public bool HasOutstanding => _outstanding.Count > 0;

    public int OutstandingCount => _outstanding.Count;

    /// <summary>The term and vote of the last persisted Ready.</summary>
    public Term PersistedTerm { get; private set; }

    public MemberId PersistedVote { get; private set; }

    /// <summary>The commit index on disk: a restart reads this one or a later one.</summary>
    public LogIndex PersistedCommit { get; private set; }

    public void RestoreCommit(LogIndex commit) => PersistedCommit = commit;

    public void HandOut(LogIndex last) => HandedOut = last;

    public void Await(PersistMark mark, in HardState state) =>
        _outstanding.Add(new Outstanding(mark.Sequence, HandedOut, state));

    public void TruncatedAfter(LogIndex last)
    {
        HandedOut = LogIndex.Min(HandedOut, last);
        Persisted = LogIndex.Min(Persisted, last);
        for (var i = 0; i < _outstanding.Count; i++)
            _outstanding[i] = _outstanding[i] with { Last = LogIndex.Min(_outstanding[i].Last, last) };
    }

    public void Restart(LogIndex index)
    {
        Persisted = HandedOut = index;
        // The installed store is durable, and a restart continues from its contents.
        PersistedCommit = LogIndex.Max(PersistedCommit, index);
        for (var i = 0; i < _outstanding.Count; i++)
            _outstanding[i] = _outstanding[i] with { Last = LogIndex.Zero };
    }

    /// <summary>Records that all Readies up to <paramref name="mark"/> are on disk.</summary>
    public void PersistedUpTo(PersistMark mark)
    {
        var count = 0;
        while (count < _outstanding.Count && _outstanding[count].Sequence <= mark.Sequence)
        {
            var done = _outstanding[count++];
            Persisted = LogIndex.Max(Persisted, done.Last);
            PersistedTerm = done.State.Term;
            PersistedVote = done.State.Vote;
            PersistedCommit = LogIndex.Max(PersistedCommit, done.State.Commit);
        }

        _outstanding.RemoveRange(0, count);
    }

    private readonly record struct Outstanding(ulong Sequence, LogIndex Last, HardState State);
}
