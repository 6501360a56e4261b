using KvStore.Primitives;

namespace KvStore.Wal.Tests;

/// <summary>A simple model of a log's contents. Immutable: every change gives the next state.</summary>
internal sealed record LogModel(HardState HardState, LogIndex MarkIndex, Term MarkTerm, IReadOnlyList<LogEntry> Entries)
{
    public static readonly LogModel Empty = new(default, LogIndex.Zero, Term.Zero, []);

    public LogIndex Last => Entries.Count > 0 ? Entries[^1].Index : MarkIndex;

    public Term LastTerm => Entries.Count > 0 ? Entries[^1].Term : MarkTerm;

    public LogModel With(LogEntry entry) =>
        this with
        {
            Entries = [.. Entries.TakeWhile(e => e.Index < entry.Index), entry],
        };

    public LogModel WithMark(LogIndex index, Term term)
    {
        var known = index == MarkIndex || Entries.Any(e => e.Index == index && e.Term == term);
        return this with
        {
            MarkIndex = index,
            MarkTerm = term,
            Entries = known ? [.. Entries.Where(e => e.Index > index)] : [],
        };
    }

    /// <summary>
    /// Adjusts the hard state as recovery does. Raises the term to that of the last entry, and the commit index to the
    /// index up to which the store is recorded as flushed.
    /// </summary>
    public LogModel Completed()
    {
        var commit = LogIndex.Max(HardState.Commit, MarkIndex);
        return this with
        {
            HardState =
                HardState.Term < LastTerm
                    ? new HardState(LastTerm, MemberId.None, commit)
                    : HardState with
                    {
                        Commit = commit,
                    },
        };
    }

    public static LogModel Of(WalRecovery recovered) =>
        new(recovered.HardState, recovered.Start.Index, recovered.Start.Term, recovered.Entries);

    public override string ToString() =>
        $"{HardState} mark {MarkIndex}/{MarkTerm} entries "
        + string.Join(' ', Entries.Select(e => $"{e.Index}/{e.Term}:{(byte)e.Kind}:{Crc32C.Of(e.Data.Span):x}"));
}
