using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace KvStore.Grpc.Server;

/// <summary>
/// The output to an HTTP/2 client. After <see cref="FrameExit.AskFor"/>, Kestrel's next frame is replaced by a final
/// GOAWAY with ENHANCE_YOUR_CALM and "too_many_pings", which makes gRPC clients ping less often. Kestrel always writes
/// such a frame, because its input has ended. One writer at a time.
/// </summary>
internal sealed class GuardedOutput(PipeWriter output, ClientPings pings, FramedAnswers answers, FrameExit exit)
    : PipeWriter
{
    private const int EnhanceYourCalm = 0xb;

    private FrameWalker _walker = new(prefaceBytes: 0);
    private Memory<byte> _lent;
    private bool _isOver;

    private static ReadOnlySpan<byte> Reason => "too_many_pings"u8;

    public ConnectionMemory? Memory { get; init; }

    public override bool CanGetUnflushedBytes => output.CanGetUnflushedBytes;

    public override long UnflushedBytes => output.UnflushedBytes;

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (exit.IsAskedFor && !_isOver && _walker.IsBetweenFrames)
            WriteGoAway();
        _lent = _isOver ? new byte[Math.Max(sizeHint, FrameHead.Bytes)] : output.GetMemory(sizeHint);
        return _lent;
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        if (_isOver)
            return;
        ReadOnlySpan<byte> written = _lent.Span[..bytes];
        while (_walker.TryNext(ref written, out var frame))
        {
            pings.OnWritten(frame);
            answers.OnWritten(frame);
        }

        _lent = _lent[bytes..];
        output.Advance(bytes);
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        var flush = output.FlushAsync(cancellationToken);
        return flush.IsCompleted || Memory is null ? flush : WaitAsync(flush, Memory);
    }

    public override void CancelPendingFlush() => output.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => output.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> flush, ConnectionMemory memory)
    {
        memory.OnOutput(waits: true);
        try
        {
            return await flush.ConfigureAwait(false);
        }
        finally
        {
            memory.OnOutput(waits: false);
        }
    }

    // The payload of GOAWAY (RFC 9113, section 6.8): last stream (32 bits), error code (32 bits), any text.
    private void WriteGoAway()
    {
        _isOver = true;
        var length = 8 + Reason.Length;
        var frame = output.GetSpan(FrameHead.Bytes + length);
        new FrameHead(length, FrameHead.GoAway, 0, 0).WriteTo(frame);
        BinaryPrimitives.WriteInt32BigEndian(frame[9..], exit.LastStream);
        BinaryPrimitives.WriteInt32BigEndian(frame[13..], EnhanceYourCalm);
        Reason.CopyTo(frame[17..]);
        output.Advance(FrameHead.Bytes + length);
    }
}
