using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.Node;

/// <summary>
/// One watch stream: its watchers by ID, its flow-control credit, and its unsynced watchers in the order in which they
/// will catch up. When it has new frames, it adds itself to <paramref name="unflushed"/>, the Watch lane's list of
/// streams to flush. All streams count the memory of their unsent events in <paramref name="held"/>.
/// </summary>
internal sealed class WatchStream(
    WatchStreamId id,
    IWatchStreamSink sink,
    List<WatchStream> unflushed,
    HeldEvents held,
    WatchLaneOptions options
)
{
    private static readonly Comparer<WatcherState> _byOrder = Comparer<WatcherState>.Create(
        static (left, right) => left.Order.CompareTo(right.Order)
    );

    // The encoded events (EventRun) that the sink has not reported as sent, one item per frame. End is the value of
    // BytesWritten after that frame was written.
    private readonly Queue<(HeldRun Run, long End)> _runs = new();
    private int _pastRuns;
    private bool _isUnflushed;
    private bool _haveRequestsEnded;
    private bool _hasTaken = true;
    private Instant _waitsSince;
    private int _framesInFlight;
    private long _bytesReturned;
    private long _nextId;

    public WatchStreamId Id { get; } = id;

    public IWatchStreamSink Sink => sink;

    public Dictionary<long, WatcherState> Watchers { get; } = [];

    public SortedSet<WatcherState> Unsynced { get; } = new(_byOrder);

    /// <summary>
    /// The number of frames that count against the stream's flow-control limit: those that the sink has not reported as
    /// sent, even if it has already sent them.
    /// </summary>
    public int FramesInFlight => _framesInFlight;

    public long BytesInFlight => BytesWritten - _bytesReturned;

    public long BytesWritten { get; private set; }

    public bool HoldsPast => _pastRuns > 0;

    public bool HoldsLive => _runs.Count > _pastRuns;

    public bool IsOver { get; private set; }

    /// <summary>
    /// The stream's sort key in the catch-up queue, which is that of its first unsynced watcher. Null if it is not
    /// queued.
    /// </summary>
    public CatchUpOrder? Order { get; set; }

    /// <summary>True if the client has requested progress and has no answer yet.</summary>
    public bool ProgressRequested { get; set; }

    /// <summary>
    /// The number of watchers with regular progress notifications. A stream without any needs no work at a tick.
    /// </summary>
    public int ProgressWatchers { get; set; }

    public Instant ProgressDue { get; set; }

    private bool IsWithinLimits => _framesInFlight < options.StreamFramesMax && BytesInFlight < options.StreamBytesMax;

    /// <summary>
    /// True if another frame of events may be sent, even if it overshoots the stream's limit. If false, the stream has
    /// ended, or a Credit message follows when its client reads.
    /// </summary>
    public bool TryGetCredit()
    {
        if (IsOver)
            return false;
        if (!IsWithinLimits)
            AskForCredit();
        return IsWithinLimits;
    }

    /// <summary>False if the stream has ended.</summary>
    public bool Send(in WatchFrame frame)
    {
        if (IsOver)
            return false;
        if (!sink.TryWrite(frame))
        {
            IsOver = true;
            return false;
        }

        _framesInFlight++;
        BytesWritten += frame.Length;
        if (!_isUnflushed)
            unflushed.Add(this);
        _isUnflushed = true;
        return true;
    }

    public void Flush()
    {
        _isUnflushed = false;
        sink.Flush();
        CompleteIfUnused();
    }

    public void EndRequests()
    {
        _haveRequestsEnded = true;
        CompleteIfUnused();
    }

    /// <summary>
    /// Collects the credit that the sink holds, and makes the sink post its next credit in a message.
    /// </summary>
    public void AskForCredit()
    {
        if (_framesInFlight > 0)
            Return(sink.AskForCredit());
    }

    public void OnCreditMessage(WatchCredit credit)
    {
        Return(credit);
        // Keep asking for credit while this stream holds past events, because other streams may wait for that memory.
        if (HoldsPast)
            AskForCredit();
    }

    /// <summary>Accounts for the memory of the events in the frame just written, until that frame is sent.</summary>
    public void Hold(HeldRun run)
    {
        held.Hold(run);
        _runs.Enqueue((run, BytesWritten));
        if (run.IsLive)
            return;

        _pastRuns++;
        // Make the sink report sent frames at once, because other streams may be waiting for the memory of the past
        // events that this stream holds.
        if (_pastRuns == 1)
            AskForCredit();
    }

    /// <summary>How long the client has read nothing although frames are waiting. Call this at each tick.</summary>
    public TimeSpan StalledFor(Instant now)
    {
        if (_hasTaken || _framesInFlight == 0)
            _waitsSince = now;
        _hasTaken = false;
        return now - _waitsSince;
    }

    public void GiveUp() => sink.GiveUp();

    /// <summary>Sends the frames so far, and ends the stream with an error. The next tick removes the stream.</summary>
    public void Fail(EtcdError failure)
    {
        if (IsOver)
            return;
        IsOver = true;
        sink.Flush();
        sink.Fail(failure);
    }

    /// <summary>Marks the stream as ended; it may still be in a queue of the lane.</summary>
    public void Close()
    {
        IsOver = true;
        Free(BytesWritten);
    }

    /// <summary>The next free id, starting from 0, as in etcd.</summary>
    public long NextFreeId()
    {
        while (Watchers.ContainsKey(_nextId))
            _nextId++;
        return _nextId++;
    }

    // etcd keeps such a stream until its connection ends, and so leaks one for each watch that jetcd closes
    // (https://github.com/etcd-io/etcd/issues/20484).
    private void CompleteIfUnused()
    {
        if (_haveRequestsEnded && Watchers.Count == 0 && !_isUnflushed)
            sink.Complete();
    }

    private void Return(WatchCredit credit)
    {
        if (credit.Frames == 0)
            return;
        _hasTaken = true;
        _framesInFlight -= credit.Frames;
        _bytesReturned += credit.Bytes;
        Free(_bytesReturned);
        Check.That(_framesInFlight >= 0 && BytesInFlight >= 0, "a stream returns at most the credit that it used");
    }

    private void Free(long upTo)
    {
        while (_runs.TryPeek(out var first) && first.End <= upTo)
        {
            _pastRuns -= first.Run.IsLive ? 0 : 1;
            held.Release(_runs.Dequeue().Run);
        }
    }
}
