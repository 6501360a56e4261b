using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Handles one sequence of events: finds the watched ranges that contain them, and sends frames to their watchers.
/// Synced and unsynced watchers are handled in the same way, except when a stream has no credit left.
/// </summary>
internal sealed class EventDelivery(WatchIndex index, WatchLaneOptions options)
{
    /// <summary>
    /// The maximum size of field 1 of a response. The edge adds this header later, so it counts when a response is
    /// split.
    /// </summary>
    private const int HeaderBytesMax = 46;

    private readonly List<WatchedRange> _stabbed = [];
    private readonly List<WatchedRange> _ranges = [];
    private long _pass;
    private long _bytesMax;
    private bool _isLive;

    public long EventsSent { get; private set; }

    /// <summary>
    /// The ranges of this pass. For a committed batch: all ranges with events. For a part of the history: only the
    /// requested ranges.
    /// </summary>
    public IReadOnlyList<WatchedRange> Ranges => _ranges;

    /// <param name="isLive">True for the events of a committed batch.</param>
    /// <param name="bytesMax">The memory for the encoded events of this pass.</param>
    public void Begin(bool isLive, long bytesMax)
    {
        _isLive = isLive;
        _bytesMax = bytesMax;
        Check.That(_ranges.Count == 0, "the previous pass has ended");
        _pass++;
    }

    /// <summary>Adds a range to the pass before any event is found for it.</summary>
    public void Include(WatchedRange range)
    {
        if (range.Pass == _pass)
            return;
        range.BeginPass(_pass);
        _ranges.Add(range);
    }

    /// <summary>
    /// Finds the ranges that contain the events: all ranges, or only those that were already added. False if several
    /// ranges share so many events that their runs cannot fit into a pass. It must then end, and be repeated with fewer
    /// ranges.
    /// </summary>
    public bool TryDistribute(ReadOnlySpan<KeyEvent> events, bool includeAll)
    {
        var hitsLeft = Math.Max(options.PassBytesMax / EventRun.SlotBytes, events.Length);
        for (var i = 0; i < events.Length; i++)
        {
            _stabbed.Clear();
            index.Stab(events[i].Key.Span, _stabbed);
            foreach (var range in _stabbed)
            {
                if (includeAll)
                    Include(range);
                if (range.Pass != _pass)
                    continue;
                if (hitsLeft-- == 0)
                    return false;
                range.Hits.Add(i);
            }
        }

        return true;
    }

    public void End()
    {
        foreach (var range in _ranges)
            range.EndPass();
        _ranges.Clear();
    }

    /// <summary>
    /// Sends a watcher the events of its range while the stream has credit. If the credit or the memory of the pass
    /// ends first, returns false, and <paramref name="unsent"/> is the first revision that was not sent.
    /// </summary>
    public bool TryDeliver(
        WatchedRange range,
        in Recipient watcher,
        EventSequence events,
        Revision headerRevision,
        out Revision unsent
    )
    {
        unsent = default;
        var run = range.Run(events, watcher, _bytesMax);
        var position = run.FirstFrom(watcher.Next);
        while (position < run.Count)
        {
            if (!watcher.Stream.TryGetCredit())
            {
                unsent = run.RevisionAt(position);
                return false;
            }

            var end = run.EndOfFrame(position, options.FrameBytesMax);
            Send(watcher, run, position, end, headerRevision);
            watcher.Stream.Hold(run.Held(_isLive));
            position = end;
        }

        // A watcher that starts in the future misses nothing.
        if (run.CutAt == Revision.Zero || watcher.Next > headerRevision)
            return true;
        unsent = run.CutAt > watcher.Next ? run.CutAt : watcher.Next;
        return false;
    }

    /// <summary>True if the memory of the pass did not suffice for the first revision that a watcher needs.</summary>
    public bool IsCutAtFirst(WatchedRange range, in Recipient watcher, EventSequence events) =>
        range.Run(events, watcher, _bytesMax) is { Count: 0 } run && run.CutAt != Revision.Zero;

    private void Send(in Recipient watcher, EventRun run, int from, int to, Revision headerRevision)
    {
        if (watcher.WantsProgress)
            watcher.Watcher.ProgressArmed = false;
        EventsSent += to - from;
        if (watcher.MayFragment)
            from = SendFragments(watcher, run, from, to, headerRevision);
        watcher.Stream.Send(new WatchFrame(watcher.Id, run.Content(from, to, headerRevision)));
    }

    /// <summary>
    /// Sends all fragments of a response but the last, which is not marked as one. Returns the first event of the last.
    /// </summary>
    private int SendFragments(in Recipient watcher, EventRun run, int from, int to, Revision headerRevision)
    {
        var overhead = HeaderBytesMax + WatchFrame.IdBytes(watcher.Id);
        if (overhead + run.Bytes(from, to) < options.FragmentBytes)
            return from;
        while (run.EndOfFragment(from, to, overhead, options.FragmentBytes) is var end && end < to)
        {
            watcher.Stream.Send(
                new WatchFrame(watcher.Id, run.Content(from, end, headerRevision) with { Head = WatchHead.Fragment })
            );
            from = end;
        }

        return from;
    }
}
