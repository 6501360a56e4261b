using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Delivers one sequence of events (a pass): finds the watched ranges that contain them, and sends frames to their
/// watchers. Synced and unsynced watchers are handled alike, except when a stream has no credit left.
/// </summary>
internal sealed class EventDelivery(WatchIndex index, WatchLaneOptions options)
{
    /// <summary>
    /// The maximum size of a response's header (field 1). The API layer adds it later, but it counts when a response is
    /// split.
    /// </summary>
    private const int HeaderBytesMax = 46;

    private readonly List<WatchedRange> _stabbed = [];
    private readonly List<WatchedRange> _ranges = [];
    private readonly PreviousPairs _previous = new();
    private long _pass;
    private long _bytesMax;
    private bool _isLive;

    public long EventsSent { get; private set; }

    /// <summary>
    /// The ranges being delivered to: for a committed batch, all ranges with events; for past events, only the
    /// requested ranges.
    /// </summary>
    public IReadOnlyList<WatchedRange> Ranges => _ranges;

    /// <summary>
    /// Starts delivering one sequence of events, whose encodings may take <paramref name="bytesMax"/> of memory.
    /// <paramref name="isLive"/>: they come from a committed batch, not from the store.
    /// </summary>
    public void Begin(bool isLive, long bytesMax)
    {
        _isLive = isLive;
        _bytesMax = bytesMax;
        Check.That(_ranges.Count == 0, "the previous pass has ended");
        _pass++;
    }

    /// <summary>Adds a range to the delivery before any event is found for it.</summary>
    public void Include(WatchedRange range)
    {
        if (range.Pass == _pass)
            return;
        range.BeginPass(_pass);
        _ranges.Add(range);
    }

    /// <summary>
    /// Assigns the events to the ranges that contain them: all watched ranges, or only those already included. False if
    /// several ranges share so many events that the matches exceed the memory limit; the caller must then end the
    /// delivery, and retry with fewer ranges.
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

    /// <summary>Prepares the events for <see cref="TryDeliver"/>. Valid until <see cref="End"/>.</summary>
    public EventSequence SequenceOf(ReadOnlyMemory<KeyEvent> events, PassHistory past) => new(events, past, _previous);

    public void End()
    {
        foreach (var range in _ranges)
            range.EndPass();
        _ranges.Clear();
        _previous.Clear();
    }

    /// <summary>
    /// Sends a watcher the events of its range. If the stream's flow-control credit or the memory for encoding runs
    /// out, returns false, and <paramref name="unsent"/> is the first revision that was not sent.
    /// <paramref name="reachesCurrent"/> is false if the events end before the revision <paramref name="current"/>.
    /// </summary>
    public bool TryDeliver(
        WatchedRange range,
        in Recipient watcher,
        EventSequence events,
        Revision current,
        bool reachesCurrent,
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
            // A response that more events may follow has the revision of its last event in its header (WA-6).
            var isLast = reachesCurrent && end == run.Count && run.CutAt == Revision.Zero;
            var headerRevision = isLast ? current : run.RevisionAt(end - 1);
            Send(watcher, run, position, end, headerRevision);
            watcher.Stream.Hold(run.Held(_isLive));
            position = end;
        }

        // Delivery is complete if no events were cut off for lack of memory, or if the watcher starts after all of
        // them.
        if (run.CutAt == Revision.Zero || watcher.Next > current)
            return true;
        unsent = run.CutAt > watcher.Next ? run.CutAt : watcher.Next;
        return false;
    }

    /// <summary>
    /// True if even the first revision that a watcher needs did not fit into the memory for encoding events.
    /// </summary>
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
    /// Sends all fragments of a response except the last, which has no fragment flag. Returns the position of the first
    /// event left for that last one.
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
