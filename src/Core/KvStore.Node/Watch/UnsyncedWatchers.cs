using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.Node;

/// <summary>
/// The watchers that are behind, because they started in the past or their stream had no credit when an event came.
/// They read missing events from the store in small steps, one step per batch of messages, so that live events never
/// wait long. A step starts at the watcher that is furthest behind, and the others join it when it reaches them. So the
/// history is read once, however many watchers resume at different revisions.
/// </summary>
internal sealed class UnsyncedWatchers(EventDelivery delivery, HeldEvents held, WatchLaneOptions options)
{
    /// <summary>
    /// Every this many reads of past events, the read starts at the watcher that is least behind, so that this watcher
    /// need not wait for watchers far in the past.
    /// </summary>
    private const int StepsPerShortcut = 8;

    private readonly SortedSet<WatchStream> _ready = new(
        Comparer<WatchStream>.Create(static (left, right) => left.Order!.Value.CompareTo(right.Order!.Value))
    );
    private readonly List<WatchStream> _visited = [];
    private readonly List<WatcherState> _slice = [];
    private readonly List<KeyEvent> _events = [];
    private long _sequence;
    private long _steps;

    public int Count { get; private set; }

    /// <summary>
    /// A watcher for which the events of a single revision did not fit into memory in the last read of past events, or
    /// null. The Watch lane must cancel that watcher.
    /// </summary>
    public WatcherState? Overwhelmed { get; private set; }

    public bool CanAdvance => _ready.Count > 0 && held.PastBytes < options.PastBytesMax;

    /// <summary>
    /// True if watchers are ready to catch up, but the memory for past events is held by clients that do not read.
    /// </summary>
    public bool IsHeldUp => _ready.Count > 0 && !CanAdvance;

    /// <summary>Adds a new or synced watcher that still needs the events from <paramref name="next"/> on.</summary>
    public void Add(WatcherState watcher, Revision next)
    {
        if (watcher.IsSynced)
            watcher.Range.RemoveSynced(watcher);
        Insert(watcher, next);
        Requeue(watcher.Stream);
        Wake(watcher.Stream);
    }

    public void Remove(WatcherState watcher)
    {
        var wasUnsynced = watcher.Stream.Unsynced.Remove(watcher);
        Check.That(wasUnsynced, "an unsynced watcher is in the set of its stream");
        Count--;
        Requeue(watcher.Stream);
    }

    /// <summary>
    /// Queues the stream for catching up if it can. Call this when it gets credit, or gets unsynced watchers while it
    /// has credit.
    /// </summary>
    public void Wake(WatchStream stream)
    {
        if (stream.Order is null && stream.Unsynced.Count > 0 && stream.TryGetCredit())
            Enqueue(stream);
    }

    /// <summary>
    /// Sends past events to some watchers, at most up to <paramref name="upTo"/>. Watchers whose next revision is
    /// already compacted are added to <paramref name="overtaken"/>.
    /// </summary>
    public void AdvanceSlice(IWatchHistory history, Revision upTo, List<WatcherState> overtaken, out Revision compacted)
    {
        using var past = new PassHistory(history);
        Overwhelmed = null;
        compacted = past.View.Compacted;
        Select(compacted, overtaken);
        try
        {
            if (_slice.Count > 0)
                Advance(past, upTo);
        }
        catch (StorageException)
        {
            FailSlice();
        }

        foreach (var stream in _visited)
            Wake(stream);
        _visited.Clear();
        _slice.Clear();
    }

    /// <summary>
    /// Ends the stream of the watcher at which a failed read began. The other watchers of that read may not need the
    /// unreadable event, so they go on.
    /// </summary>
    private void FailSlice()
    {
        _events.Clear();
        delivery.End();
        Overwhelmed = null;
        _slice[0].Stream.Fail(KvStoreErrors.StoreUnreadable);
    }

    private void Insert(WatcherState watcher, Revision next)
    {
        watcher.Next = next;
        _sequence++;
        watcher.Order = new CatchUpOrder(next, _sequence);
        watcher.Stream.Unsynced.Add(watcher);
        Count++;
    }

    private void Enqueue(WatchStream stream)
    {
        stream.Order = stream.Unsynced.Min!.Order;
        _ready.Add(stream);
    }

    private void Dequeue(WatchStream stream)
    {
        _ready.Remove(stream);
        stream.Order = null;
    }

    /// <summary>Call this when the unsynced watchers of a stream have changed.</summary>
    private void Requeue(WatchStream stream)
    {
        if (stream.Order is null || stream.Order == stream.Unsynced.Min?.Order)
            return;
        Dequeue(stream);
        if (stream.Unsynced.Count > 0)
            Enqueue(stream);
    }

    /// <summary>
    /// Selects the watchers that share one read of past events. The first watcher defines the starting revision; others
    /// are added if the read can reach their next revision.
    /// </summary>
    private void Select(Revision compacted, List<WatcherState> overtaken)
    {
        _steps++;
        var isShortcut = _steps % StepsPerShortcut == 0;
        while (_slice.Count < options.SliceWatchersMax && (isShortcut ? _ready.Max : _ready.Min) is { } stream)
        {
            if (_slice.Count > 0 && !MayJoin(isShortcut ? stream.Unsynced.Max! : stream.Unsynced.Min!))
                return;
            Dequeue(stream);
            if (!stream.TryGetCredit())
                continue;
            _visited.Add(stream);
            foreach (var watcher in isShortcut ? stream.Unsynced.Reverse() : stream.Unsynced)
            {
                if (watcher.Next < compacted)
                    overtaken.Add(watcher);
                else if (_slice.Count == 0 || MayJoin(watcher))
                    _slice.Add(watcher);
                else
                    break;
            }
        }
    }

    private bool MayJoin(WatcherState watcher) =>
        _slice.Count < options.SliceWatchersMax
        && watcher.Next >= _slice[0].Next
        && watcher.Next.Value - _slice[0].Next.Value < options.SliceRevisionsMax;

    private void Advance(PassHistory past, Revision upTo)
    {
        var withPrevious = _slice.Exists(static watcher => watcher.WantsPrevious);
        var keys = new WantedKeys(_slice.ConvertAll(static watcher => watcher.Range.Range.Bounds));
        var next = past.View.ReadEvents(
            keys,
            _slice[0].Next,
            upTo,
            options.SliceRevisionsMax,
            options.SliceBytesMax,
            withPrevious,
            _events
        );
        Check.That(
            next > _slice[0].Next && next <= upTo.Next,
            "a read of the history returns at least one revision and none after the last requested one"
        );
        var events = _events.ToArray();
        _events.Clear();
        // Shrink the list, so that one large revision does not hold its memory for ever.
        _events.Capacity = Math.Min(_events.Capacity, 16 * options.SliceRevisionsMax);
        while (!TryBegin(events))
        {
            delivery.End();
            _slice.RemoveRange(_slice.Count / 2, _slice.Count - (_slice.Count / 2));
        }

        var sequence = delivery.SequenceOf(events, past);
        // Check only the first watcher for a revision that is too large to encode, because only that watcher has the
        // whole memory budget to itself. The other watchers are checked in a later read.
        if (delivery.IsCutAtFirst(_slice[0].Range, new Recipient(_slice[0]), sequence))
            Overwhelmed = _slice[0];
        foreach (var watcher in _slice)
        {
            if (watcher.Next < next)
                Advance(watcher, sequence, next, upTo);
        }

        delivery.End();
    }

    /// <summary>
    /// Starts a delivery to the selected watchers. False if they need too much memory together, which never happens for
    /// a single watcher.
    /// </summary>
    private bool TryBegin(ReadOnlySpan<KeyEvent> events)
    {
        delivery.Begin(isLive: false, options.PassBytesMax);
        foreach (var watcher in _slice)
            delivery.Include(watcher.Range);
        return delivery.TryDistribute(events, includeAll: false);
    }

    private void Advance(WatcherState watcher, EventSequence events, Revision next, Revision upTo)
    {
        var reachesCurrent = next > upTo;
        if (!delivery.TryDeliver(watcher.Range, new Recipient(watcher), events, upTo, reachesCurrent, out var unsent))
            next = unsent;
        if (next == watcher.Next)
            return;
        Remove(watcher);
        if (next <= upTo)
        {
            Insert(watcher, next);
            return;
        }

        watcher.Next = next;
        watcher.Range.AddSynced(watcher);
    }
}

/// <summary>
/// The sort key for catching up: the lowest next revision first, and among equals the watcher that has waited longest.
/// </summary>
internal readonly record struct CatchUpOrder(Revision Next, long Sequence) : IComparable<CatchUpOrder>
{
    public int CompareTo(CatchUpOrder other) => (Next.Value, Sequence).CompareTo((other.Next.Value, other.Sequence));
}
