using System.Threading.Channels;

namespace KvStore.PeerTransport;

/// <summary>
/// The frames that wait for one stream, limited by their total size. Any thread adds frames, one takes them. A reader
/// that waits in <see cref="WaitAsync"/> continues within <see cref="TryPut"/>, on the thread that adds the frame,
/// because waking another thread costs more than a small write.
/// </summary>
internal sealed class FrameQueue(long bytesMax)
{
    private readonly Channel<ReadOnlyMemory<byte>> _frames = Channel.CreateUnbounded<ReadOnlyMemory<byte>>(
        new UnboundedChannelOptions { SingleReader = true, AllowSynchronousContinuations = true }
    );
    private long _bytes;

    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>
    /// False if the queue would exceed its limit. A frame above the limit is accepted if the queue is empty.
    /// </summary>
    public bool TryPut(ReadOnlyMemory<byte> frame)
    {
        var after = Interlocked.Add(ref _bytes, frame.Length);
        if (after > bytesMax && after != frame.Length)
        {
            Interlocked.Add(ref _bytes, -frame.Length);
            return false;
        }

        return _frames.Writer.TryWrite(frame);
    }

    public bool TryTake(out ReadOnlyMemory<byte> frame)
    {
        if (!_frames.Reader.TryRead(out frame))
            return false;
        Interlocked.Add(ref _bytes, -frame.Length);
        return true;
    }

    /// <summary>Waits until there is a frame. False if the queue was closed.</summary>
    public ValueTask<bool> WaitAsync(CancellationToken cancellationToken) =>
        _frames.Reader.WaitToReadAsync(cancellationToken);

    /// <summary>Drops all frames, because their connection is lost. Returns their number.</summary>
    public long Drop()
    {
        long count = 0;
        while (TryTake(out _))
            count++;
        return count;
    }

    public void Close() => _frames.Writer.TryComplete();
}
