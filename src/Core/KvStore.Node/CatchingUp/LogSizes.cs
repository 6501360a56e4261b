using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Estimates the bytes of the committed entries after an index, without reading the log. It keeps the running total at
/// a limited number of marks, and takes the entries between two marks to be of equal size. Owned by the Consensus lane.
/// </summary>
internal sealed class LogSizes
{
    /// <summary>The marks are then about a thousandth of the log apart.</summary>
    private const int MarksMax = 2048;

    private const long StepBytesMin = 16 << 10;

    private readonly List<(LogIndex Index, long Total)> _marks = [(LogIndex.Zero, 0)];
    private (LogIndex Index, long Total) _last;
    private long _stepBytes = StepBytesMin;

    /// <param name="entries">In the order of the log.</param>
    /// <param name="first">The first entry that the log still has.</param>
    public void OnCommitted(IReadOnlyList<LogEntry> entries, LogIndex first)
    {
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            // After a start or a snapshot, the earlier entries are unknown.
            if (entry.Index != _last.Index.Next)
            {
                _marks.Clear();
                _marks.Add((entry.Index.Previous, _last.Total));
            }

            _last = (entry.Index, _last.Total + entry.Data.Length);
            if (_last.Total - _marks[^1].Total < _stepBytes)
                continue;
            _marks.Add(_last);
            if (_marks.Count == MarksMax)
                Thin(first);
        }
    }

    public long BytesAfter(LogIndex index)
    {
        if (index >= _last.Index)
            return 0;
        var next = _marks.FindIndex(mark => mark.Index > index);
        // Entries before the first mark count with the average size of all later ones.
        var (from, to) = next switch
        {
            < 0 => (_marks[^1], _last),
            0 => (_marks[0], _last),
            _ => (_marks[next - 1], _marks[next]),
        };
        var entryBytes = (double)(to.Total - from.Total) / (to.Index - from.Index);
        return _last.Total - to.Total + (long)(entryBytes * (to.Index - index));
    }

    private void Thin(LogIndex first)
    {
        _marks.RemoveRange(0, Math.Max(_marks.FindLastIndex(mark => mark.Index < first), 0));
        _stepBytes = Math.Max((_last.Total - _marks[0].Total) / (MarksMax / 2), StepBytesMin);
        var kept = 1;
        for (var i = 1; i < _marks.Count; i++)
        {
            if (_marks[i].Total - _marks[kept - 1].Total >= _stepBytes)
                _marks[kept++] = _marks[i];
        }

        _marks.RemoveRange(kept, _marks.Count - kept);
    }
}
