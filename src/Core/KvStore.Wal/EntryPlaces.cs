using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// Where the entries of the log are on disk. It knows the place of one entry for each run: the entries up to the next run follow it in
/// the same segment, in order. A run ends with its segment, and where entries were overwritten.
/// </summary>
internal sealed class EntryPlaces
{
    /// <summary>A read skips at most this much. A log of 200 MiB has 800 runs.</summary>
    private const long RunBytes = 256 << 10;

    private readonly List<EntryPlace> _runs = new(capacity: 1024);
    private LogIndex _last;

    /// <summary>Call this for every entry record, in the order of the files.</summary>
    public void Add(LogIndex index, SegmentName segment, long offset)
    {
        var follows = index == _last.Next;
        _last = index;
        if (follows && _runs is [.., var run] && run.Segment == segment && offset - run.Offset < RunBytes)
            return;
        while (_runs.Count > 0 && _runs[^1].Index >= index)
            _runs.RemoveAt(_runs.Count - 1);
        _runs.Add(new EntryPlace(index, segment, offset));
    }

    /// <summary>Call this when the log has been emptied.</summary>
    public void Clear() => _runs.Clear();

    public void ForgetBefore(SegmentName first) => _runs.RemoveAll(run => run.Segment.Sequence < first.Sequence);

    /// <summary>The start of the run that contains an entry, and the last index of that run.</summary>
    public (EntryPlace Start, LogIndex Last) RunOf(LogIndex index)
    {
        var run = _runs.FindLastIndex(run => run.Index <= index);
        Check.That(run >= 0 && index <= _last, "only entries of the log are read from disk");
        return (_runs[run], run + 1 < _runs.Count ? _runs[run + 1].Index.Previous : _last);
    }
}

internal readonly record struct EntryPlace(LogIndex Index, SegmentName Segment, long Offset);
