using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;

namespace KvStore.Grpc.Server;

/// <summary>
/// Tells <see cref="LateFrames"/> which streams Kestrel resets, and drops Kestrel's replies to the frames that
/// LateFrames injects. Kestrel usually writes straight into the connection's buffer. While its frames may need changes,
/// Kestrel writes into this class's buffer instead, and the frames are copied from there. One writer at a time.
/// </summary>
internal sealed class LateFrameWriter(PipeWriter output, LateFrames frames) : PipeWriter
{
    private const int OwnBufferBytes = 4096;

    private FrameWalker _walker = new(prefaceBytes: 0);
    private Memory<byte> _lent;

    /// <summary>Null while Kestrel writes into the connection's buffer.</summary>
    private byte[]? _ownBuffer;

    /// <summary>
    /// How many bytes of the current frame header were sent before Kestrel was switched to <see cref="_ownBuffer"/>.
    /// </summary>
    private int _sentHeadBytes;

    private bool _dropsPayload;
    private bool _owesWindow;

    public override bool CanGetUnflushedBytes => output.CanGetUnflushedBytes;

    public override long UnflushedBytes => output.UnflushedBytes;

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (frames.IsOutputUnchanged && (_ownBuffer is null || _walker.IsBetweenFrames))
        {
            _ownBuffer = null;
            _lent = output.GetMemory(sizeHint);
            return _lent;
        }

        if (_ownBuffer is null)
        {
            // A frame that Kestrel began before the switch to our buffer is passed on unchanged.
            _sentHeadBytes = _walker.HeadBytesSeen;
            _dropsPayload = false;
        }

        if (_ownBuffer is null || _ownBuffer.Length < sizeHint)
            _ownBuffer = new byte[Math.Max(sizeHint, OwnBufferBytes)];
        _lent = _ownBuffer;
        return _lent;
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        ReadOnlySpan<byte> written = _lent.Span[..bytes];
        _lent = _lent[bytes..];
        if (_ownBuffer is not null)
        {
            Copy(written);
            return;
        }

        while (_walker.TryNext(ref written, out var frame))
        {
            if (frame.Type == FrameHead.Reset)
                frames.OnReset(frame.Stream);
        }

        output.Advance(bytes);
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (_owesWindow && _walker.IsBetweenFrames)
            ReturnWindow();
        return output.FlushAsync(cancellationToken);
    }

    public override void CancelPendingFlush() => output.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => output.Complete(exception);

    private void Copy(ReadOnlySpan<byte> written)
    {
        while (!written.IsEmpty)
        {
            var payload = _walker.TakePayload(ref written);
            if (!_dropsPayload)
                output.Write(payload);
            if (_walker.TryNext(ref written, out var frame))
                CopyHead(frame);
        }
    }

    private void CopyHead(in FrameHead frame)
    {
        var stream = frames.Numbers.ToClient(frame.Stream);
        var isOwnAcknowledgement =
            _sentHeadBytes == 0
            && frame is { Type: FrameHead.Settings, Flags: FrameHead.EndOrAck }
            && frames.TryTakeOwnSettings();
        _owesWindow |= isOwnAcknowledgement;
        _dropsPayload = isOwnAcknowledgement || stream is null;
        if (isOwnAcknowledgement || stream is not { } clientStream)
            return;
        if (frame.Type == FrameHead.Reset)
            frames.OnReset(clientStream);
        Span<byte> head = stackalloc byte[FrameHead.Bytes];
        (frame with { Stream = clientStream }).WriteTo(head);
        output.Write(head[_sentHeadBytes..]);
        _sentHeadBytes = 0;
    }

    private void ReturnWindow()
    {
        _owesWindow = false;
        if (frames.TakeDroppedBytes() is not (> 0 and var bytes))
            return;
        Span<byte> increment = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(increment, bytes);
        new FrameHead(increment.Length, FrameHead.WindowUpdate, 0, 0).WriteTo(output);
        output.Write(increment);
    }
}
