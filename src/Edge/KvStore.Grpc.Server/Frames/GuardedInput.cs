using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace KvStore.Grpc.Server;

/// <summary>
/// Limits what Kestrel reads from an HTTP/2 client. It pauses while too many calls wait, and ends the input after one
/// ping too many. Kestrel then sends a GOAWAY frame, which <see cref="GuardedOutput"/> replaces by one with the reason.
/// One reader at a time, as for any pipe.
/// </summary>
internal sealed class GuardedInput(PipeReader input, ClientPings pings, CallBacklog backlog, FrameExit exit)
    : PipeReader
{
    private const int PrefaceBytes = 24;

    private FrameWalker _walker = new(PrefaceBytes);

    /// <summary>How many of the unread bytes were already checked.</summary>
    private long _seen;

    private ReadOnlySequence<byte> _given;

    /// <summary>
    /// The connection's output. It is told how many bytes arrive, so that it can send pings during a slow upload.
    /// </summary>
    public UploadPings? Output { get; init; }

    public override bool TryRead(out ReadResult result)
    {
        if (!input.TryRead(out result))
            return false;
        result = Check(result);
        return true;
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (backlog.IsFull)
            return ReadWhenRoomAsync(cancellationToken);
        var read = input.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? ValueTask.FromResult(Check(read.Result)) : CheckAsync(read);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _seen -= _given.Slice(0, consumed).Length;
        input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    private async ValueTask<ReadResult> ReadWhenRoomAsync(CancellationToken cancellationToken)
    {
        await backlog.UntilRoomAsync(cancellationToken).ConfigureAwait(false);
        return Check(await input.ReadAsync(cancellationToken).ConfigureAwait(false));
    }

    // Called for each read of a busy connection, so the state machine is pooled.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> CheckAsync(ValueTask<ReadResult> read) =>
        Check(await read.ConfigureAwait(false));

    private ReadResult Check(in ReadResult read)
    {
        _given = read.Buffer;
        if (exit.IsAskedFor || backlog.Memory is { IsClosed: true })
            return Ended(read);
        Output?.OnReceived(_given.Length - _seen);
        foreach (var segment in _given.Slice(_seen))
        {
            var bytes = segment.Span;
            while (_walker.TryNext(ref bytes, out var frame))
            {
                if (frame.Type == FrameHead.Headers && frame.Stream > pings.LastStream)
                    backlog.OnOpened();
                if (frame.EndsStream || frame.Type == FrameHead.Reset)
                    backlog.OnEnded();
                var hasHeaders = frame.Type is FrameHead.Headers or FrameHead.Continuation;
                if (hasHeaders && frame.PayloadBytes > ConnectionMemory.UsualHeaderBytes)
                    backlog.Memory?.OnHeaders(frame.PayloadBytes);
                if (!pings.OnRead(frame))
                {
                    exit.AskFor(pings.LastStream);
                    return Ended(read);
                }

                if (backlog.IsFull)
                    return UpTo(read, _seen + segment.Length - bytes.Length);
            }

            _seen += segment.Length;
        }

        return read;
    }

    /// <summary>
    /// Cuts a read to its first <paramref name="bytes"/>. Kestrel gets the rest when the backlog of calls has shrunk.
    /// </summary>
    private ReadResult UpTo(in ReadResult read, long bytes)
    {
        _seen = bytes;
        if (bytes == _given.Length)
            return read;
        _given = _given.Slice(0, bytes);
        return new ReadResult(_given, read.IsCanceled, isCompleted: false);
    }

    /// <summary>Returns the bytes checked so far as the end of the input.</summary>
    private ReadResult Ended(in ReadResult read)
    {
        _given = read.Buffer.Slice(0, Math.Min(_seen, read.Buffer.Length));
        return new ReadResult(_given, read.IsCanceled, isCompleted: true);
    }
}
