using System.Runtime.InteropServices;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// A range with at least one watcher, its synced watchers, and its events in the current delivery. Each event is looked
/// up in the index only once, and all watchers of a range share the result.
/// </summary>
internal sealed class WatchedRange(KeyInterval range)
{
    /// <summary>
    /// The capacity of Hits is cut to this after each delivery, because thousands of ranges may each have such a list.
    /// </summary>
    private const int KeptHitsMax = 64;

    private readonly EventRun?[] _runs = new EventRun?[EventRun.Variants];

    public KeyInterval Range { get; } = range;

    /// <summary>The number of all watchers of the range, including unsynced ones.</summary>
    public int Watchers { get; set; }

    /// <summary>
    /// The watchers that have been sent every event up to the lane's revision. Not sorted: when one is removed, the
    /// last one takes its place.
    /// </summary>
    public List<Recipient> Synced { get; } = [];

    /// <summary>
    /// The number of the last delivery (one batch of events sent to watchers) that included this range. Events are
    /// added to Hits only if this is the current delivery's number.
    /// </summary>
    public long Pass { get; private set; }

    /// <summary>The positions of this range's events among those being delivered, in ascending order.</summary>
    public List<int> Hits { get; } = [];

    public void BeginPass(long pass)
    {
        Pass = pass;
        Hits.Clear();
        Array.Clear(_runs);
    }

    /// <summary>Releases the delivered events; otherwise they would stay in memory as long as the range.</summary>
    public void EndPass()
    {
        Hits.Clear();
        Hits.Capacity = Math.Min(Hits.Capacity, KeptHitsMax);
        Array.Clear(_runs);
    }

    /// <summary>
    /// The range's events in the current delivery, encoded for this watcher's filters and prev_kv option. Created on
    /// first use.
    /// </summary>
    public EventRun Run(EventSequence events, in Recipient watcher, long bytesMax) =>
        _runs[EventRun.Variant(watcher)] ??= EventRun.Of(
            events,
            CollectionsMarshal.AsSpan(Hits),
            watcher.Filters,
            watcher.WantsPrevious,
            bytesMax
        );

    public void AddSynced(WatcherState watcher)
    {
        Check.That(watcher.SyncedPosition < 0, "a watcher is added to the synced list only once");
        watcher.SyncedPosition = Synced.Count;
        Synced.Add(new Recipient(watcher));
    }

    public void RemoveSynced(WatcherState watcher)
    {
        var position = watcher.SyncedPosition;
        Check.That(
            ReferenceEquals(Synced[position].Watcher, watcher),
            "a synced watcher has its correct position in the list"
        );
        var last = Synced[^1];
        Synced[position] = last;
        last.Watcher.SyncedPosition = position;
        Synced.RemoveAt(Synced.Count - 1);
        watcher.SyncedPosition = -1;
    }
}
