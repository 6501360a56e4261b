using KvStore.Protocol;

namespace KvStore.Node;

/// <summary>
/// Receives the frames of one watch stream into a queue, from which the API layer sends them as fast as the client
/// reads.
/// </summary>
public interface IWatchStreamSink
{
    /// <summary>
    /// Adds a frame to the queue; false if the stream has ended, and the lane then removes the stream. Called on the
    /// Watch lane; never blocks. Events are sent only within the stream's credit
    /// (<see cref="WatchLaneOptions.StreamFramesMax"/>, <see cref="WatchLaneOptions.StreamBytesMax"/>), which sent
    /// frames return (<see cref="AskForCredit"/>). Answers to requests need no credit, so the API layer must stop
    /// reading requests while its queue is long.
    /// </summary>
    bool TryWrite(in WatchFrame frame);

    /// <summary>
    /// Tells the sink that no more frames follow for now, so the queued ones can be sent. The Watch lane calls this
    /// once per message that creates frames for this stream, after the last of them. So an event that matches a
    /// hundred of the stream's watchers wakes the stream's writer only once.
    /// </summary>
    void Flush();

    /// <summary>
    /// Tells the sink that no frame can follow the flushed ones, because the stream has neither watchers nor further
    /// requests. The sink sends its frames, and confirms the end with a CloseStream message.
    /// </summary>
    void Complete();

    /// <summary>
    /// Returns the flow-control credit that the sink has collected for sent frames. The sink must post its next credit
    /// in a Credit message, because the lane may be waiting for it. After that it may collect again.
    /// </summary>
    WatchCredit AskForCredit();

    /// <summary>
    /// Tells the sink to end the stream, because its client does not read and other streams need the memory. The sink
    /// must confirm the end with a CloseStream message.
    /// </summary>
    void GiveUp();

    /// <summary>As <see cref="Complete"/>, but the stream ends with an error.</summary>
    void Fail(EtcdError failure);
}

/// <summary>
/// Flow-control credit: the number of frames that a sink has sent, and their total <see cref="WatchFrame.Length"/>.
/// </summary>
public readonly record struct WatchCredit(int Frames, long Bytes);

/// <summary>
/// Collects a sink's credit until the lane calls <see cref="IWatchStreamSink.AskForCredit"/>. Most streams never run
/// out of credit, so a message for each flush would wake the lane for nothing. One thread at a time.
/// </summary>
public struct KeptCredit
{
    private WatchCredit _kept;
    private bool _isAskedFor;

    /// <summary>
    /// Adds <paramref name="sent"/> to the flow-control credit collected here. Returns false instead if the Watch lane
    /// has asked for credit; the caller must then post <paramref name="sent"/> in a Credit message.
    /// </summary>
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
