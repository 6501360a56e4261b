using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The encoded events of one delivery for one range and one combination of watcher options. They can be split between
/// revisions without copying.
/// </summary>
internal sealed class EventRun
{
    /// <summary>The number of combinations of two filters and prev_kv, each on or off.</summary>
    public const int Variants = 8;

    /// <summary>The bytes that one event takes in this class's three arrays.</summary>
    public const int SlotBytes = 32;

    private static readonly EventRun _empty = new([], [], [0]);

    private readonly ReadOnlyMemory<byte>[] _pieces;
    private readonly Revision[] _revisions;

    // The number of bytes before each event. The last item is the total size.
    private readonly long[] _offsets;

    // Caches the last response content, and the position of its first event, because all synced watchers ask for the
    // same one.
    private WatchContent? _content;
    private int _contentFrom;
    private HeldRun? _held;

    private EventRun(ReadOnlyMemory<byte>[] pieces, Revision[] revisions, long[] offsets)
    {
        _pieces = pieces;
        _revisions = revisions;
        _offsets = offsets;
    }

    public int Count => _pieces.Length;

    /// <summary>
    /// The first revision that was left out, because the memory for encoding ran out. Zero if none was.
    /// </summary>
    public Revision CutAt { get; private init; }

    /// <summary>
    /// The object that accounts for the memory of these events while their frames wait for clients. It does not keep
    /// the events alive.
    /// </summary>
    public HeldRun Held(bool isLive) =>
        _held ??= new HeldRun(_offsets[^1] + (HeldRun.EventBytes * (Count + 1)), isLive);

    public static int Variant(in Recipient watcher) => ((int)watcher.Filters << 1) | (watcher.WantsPrevious ? 1 : 0);

    public static EventRun Of(
        EventSequence events,
        ReadOnlySpan<int> positions,
        WatchFilters filters,
        bool withPrevious,
        long bytesMax
    )
    {
        var wanted = 0;
        foreach (var position in positions)
            wanted += events.Passes(position, filters) ? 1 : 0;
        if (wanted == 0)
            return _empty;
        if (events.EncodedBytes > bytesMax)
            return _empty.Before(events[positions[0]].Revision.Main, encoded: 0);

        var run = new EventRun(new ReadOnlyMemory<byte>[wanted], new Revision[wanted], new long[wanted + 1]);
        var i = 0;
        for (var rest = positions; !rest.IsEmpty; rest = rest[1..])
        {
            var position = rest[0];
            if (!events.Passes(position, filters))
                continue;
            if (events.EncodedBytes > bytesMax)
                return run.Before(events[position].Revision.Main, i);
            run._pieces[i] = withPrevious ? events.EncodedWithPrevious(rest, filters) : events.Encoded(position);
            run._revisions[i] = events[position].Revision.Main;
            run._offsets[i + 1] = run._offsets[i] + run._pieces[i].Length;
            events.CountSlot();
            i++;
        }

        return run;
    }

    /// <summary>
    /// The position of the first event at or above a revision, or the number of events if there is none.
    /// </summary>
    public int FirstFrom(Revision revision)
    {
        if (_revisions.Length == 0 || _revisions[0] >= revision)
            return 0;
        int low = 0,
            high = _revisions.Length;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (_revisions[middle] < revision)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    public Revision RevisionAt(int position) => _revisions[position];

    /// <summary>
    /// The end of a frame that starts at a position. A frame has only whole revisions, at least one, and as many as fit
    /// in <paramref name="bytesMax"/>.
    /// </summary>
    public int EndOfFrame(int from, long bytesMax)
    {
        var end = EndOfRevision(from);
        while (end < Count)
        {
            var next = EndOfRevision(end);
            if (Bytes(from, next) > bytesMax)
                break;
            end = next;
        }

        return end;
    }

    /// <summary>
    /// The end of a fragment: as many events as fit below the limit, at least one (etcd, v3rpc/watch.go sendFragments).
    /// </summary>
    public int EndOfFragment(int from, int to, long overhead, long fragmentBytes)
    {
        var end = from + 1;
        while (end < to && overhead + Bytes(from, end + 1) < fragmentBytes)
            end++;
        return end;
    }

    public long Bytes(int from, int to) => _offsets[to] - _offsets[from];

    /// <summary>A response with these events. Calls for the same events must give the same header revision.</summary>
    public WatchContent Content(int from, int to, Revision headerRevision)
    {
        if (_content is null || _contentFrom != from || _content.Events.Length != to - from)
        {
            _content = new(headerRevision)
            {
                Events = _pieces.AsMemory(from, to - from),
                EventsBytes = Bytes(from, to),
            };
            _contentFrom = from;
        }
        return _content;
    }

    private EventRun Before(Revision revision, int encoded)
    {
        while (encoded > 0 && _revisions[encoded - 1] == revision)
            encoded--;
        return new EventRun(_pieces[..encoded], _revisions[..encoded], _offsets[..(encoded + 1)]) { CutAt = revision };
    }

    private int EndOfRevision(int from)
    {
        var end = from + 1;
        while (end < Count && _revisions[end] == _revisions[from])
            end++;
        return end;
    }
}
