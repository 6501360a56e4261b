namespace KvStore.Primitives;

/// <summary>
/// The term of each log index, stored as runs. The term changes only with a new leader, so a few pairs describe
/// millions of entries.
/// </summary>
public sealed class TermRuns
{
    private readonly List<(LogIndex First, Term Term)> _runs = [];

    /// <summary>The entry before the log's first one.</summary>
    public LogIndex Start => _runs[0].First;

    /// <summary>The runs that begin at or before an index. The first one begins at <see cref="Start"/>.</summary>
    public List<(LogIndex First, Term Term)> UpTo(LogIndex last) => _runs.FindAll(run => run.First <= last);

    /// <summary>Restarts with an empty log after this position.</summary>
    public void StartAfter(LogIndex index, Term term)
    {
        _runs.Clear();
        _runs.Add((index, term));
    }

    /// <summary>Removes the terms from an index on.</summary>
    public void CutFrom(LogIndex index)
    {
        while (_runs.Count > 0 && _runs[^1].First >= index)
            _runs.RemoveAt(_runs.Count - 1);
    }

    /// <summary>Removes the terms below an index, but keeps the term of the index itself.</summary>
    public void ForgetBelow(LogIndex index)
    {
        var keep = _runs.FindLastIndex(run => run.First <= index);
        if (keep < 0)
            return;
        _runs.RemoveRange(0, keep);
        _runs[0] = (index, _runs[0].Term);
    }

    public void Add(LogIndex index, Term term)
    {
        if (_runs.Count == 0 || _runs[^1].Term != term)
            _runs.Add((index, term));
    }

    /// <summary>
    /// The term at an index that is not above the last one. Zero for an index whose term was removed.
    /// </summary>
    public Term At(LogIndex index) => RunAt(index).Term;

    public (LogIndex First, Term Term) RunAt(LogIndex index)
    {
        for (var i = _runs.Count - 1; i >= 0; i--)
        {
            if (_runs[i].First <= index)
                return _runs[i];
        }

        return (LogIndex.Zero, Term.Zero);
    }
}
