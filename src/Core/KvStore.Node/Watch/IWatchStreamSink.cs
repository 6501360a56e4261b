namespace KvStore.Node;

/// <summary>
/// Receives the frames of one stream: a queue from which the edge sends them as fast as the client reads.
/// </summary>
public interface IWatchStreamSink
{
    /// <summary>
    /// Adds a frame to the queue. Called on the Watch lane; never blocks. The stream's credit limits the queue: the
    /// lane sends events only within <see cref="WatchLaneOptions.StreamFramesMax"/> and
    /// <see cref="WatchLaneOptions.StreamBytesMax"/>. Each frame that was sent returns its credit
    /// (<see cref="AskForCredit"/>). Answers to the client's requests need no credit, so the edge must stop reading
    /// requests while its queue is long. False if the stream has ended; the lane then removes it.
    /// </summary>
    bool TryWrite(in WatchFrame frame);

    /// <summary>
    /// No more frames follow for now, so the queued ones can be sent. Called once for all frames that one message to
    /// the lane creates for the stream. So an event for a hundred of its watchers wakes the stream's writer only once.
    /// </summary>
    void Flush();

    /// <summary>
    /// Returns the credit of sent frames that the sink has kept. The credit of the next frames that it sends must come
    /// in a Credit message, because the lane may wait for it. After that message, the sink may keep credit again.
    /// </summary>
    WatchCredit AskForCredit();

    /// <summary>
    /// The client does not read, and other streams need the memory. End the stream, and confirm this with a CloseStream
    /// message.
    /// </summary>
    void GiveUp();
}

/// <summary>The frames that a sink has sent, and their <see cref="WatchFrame.Length"/>.</summary>
public readonly record struct WatchCredit(int Frames, long Bytes);

/// <summary>
/// A sink's side of <see cref="IWatchStreamSink.AskForCredit"/>. Most streams never use up their credit, and a message
/// for each of their flushes would wake the lane for nothing. One thread at a time.
/// </summary>
public struct KeptCredit
{
    private WatchCredit _kept;
    private bool _isAskedFor;

    /// <summary>False if the lane has asked for credit: then post it in a Credit message.</summary>
    public bool TryKeep(WatchCredit sent)
    {
        if (_isAskedFor)
        {
            _isAskedFor = false;
            return false;
        }

        _kept = new WatchCredit(_kept.Frames + sent.Frames, _kept.Bytes + sent.Bytes);
        return true;
    }

    public WatchCredit Ask()
    {
        var kept = _kept;
        _kept = default;
        _isAskedFor = true;
        return kept;
    }
}
