using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// A sparse index from the log's latest entries to file positions. An indexed entry and all later entries lie at or
/// after its position, even if entries are overwritten. A segment's name gives the same guarantee for the segment's
/// start, so this index only saves time.
/// </summary>
internal sealed class EntryLocations
{
    /// <summary>The distance between two locations, so a search for a recent entry skips at most this much.</summary>
    private const long RunBytes = 256 << 10;

    /// <summary>Enough for the last 256 MiB of the log.</summary>
    private const int LocationsMax = 1024;

    private readonly Queue<EntryLocation> _locations = new(LocationsMax);
    private EntryLocation _run;
    private LogIndex _last;

    /// <summary>No search begins before this place, because damaged records lie before it.</summary>
    public LogPlace Floor { get; set; }

    /// <summary>Call this for every entry record, in the order of the files.</summary>
    public void OnWritten(LogIndex index, ulong sequence, long offset)
    {
        var follows = index == _last.Next && sequence == _run.Sequence && offset - _run.Offset < RunBytes;
        _last = index;
        if (follows)
            return;
        _run = new EntryLocation(index, sequence, offset);
        Add(_run);
    }

    public void Add(EntryLocation location)
    {
        if (_locations.Count == LocationsMax)
            _locations.Dequeue();
        _locations.Enqueue(location);
    }

    /// <summary>The last known location at or before an entry.</summary>
    public EntryLocation Before(LogIndex index, List<SegmentExtent> segments)
    {
        var segment = segments.FindLastIndex(segment => segment.Name.FirstIndex <= index);
        // Fall back to the oldest segment: entries that a later leader has rewritten may be stored in it with indexes
        // below the first index in its name.
        var best = new EntryLocation(index, segments[Math.Max(segment, 0)].Name.Sequence, 0);
        if (Floor.IsAfter(best.Place))
            best = new EntryLocation(index, Floor.Sequence, Floor.Offset);
        foreach (var location in _locations)
        {
            if (location.Index <= index && location.Place.IsAfter(best.Place))
                best = location;
        }

        return best;
    }
}

internal readonly record struct EntryLocation(LogIndex Index, ulong Sequence, long Offset)
{
    public LogPlace Place => new(Sequence, Offset);
}
