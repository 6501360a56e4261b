using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Sits between a client's HTTP/2 connection and the web server, and checks the client's frames. The web server does
/// not show its frames and has no limits for pings and waiting calls.
/// </summary>
internal sealed class ClientGuard : IDuplexPipe
{
    private ClientGuard(
        IDuplexPipe transport,
        ClientPings pings,
        CallBacklog backlog,
        FramedAnswers answers,
        UploadPings output
    )
    {
        var exit = new FrameExit();
        Input = new GuardedInput(transport.Input, pings, backlog, exit) { Output = output };
        Output = new GuardedOutput(output, pings, answers, exit) { Memory = backlog.Memory };
    }

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    /// <summary>Installs the guard on a connection if client pings are limited.</summary>
    public static void Use(ConnectionContext connection, GrpcKestrelOptions options)
    {
        if (options.ClientPingTimeMin is not { } timeMin)
            return;
        var backlog = new CallBacklog(options.CallsWaitingMax, options.Time)
        {
            Memory = connection.Features.Get<ConnectionMemory>(),
        };
        connection.Features.Set(backlog);
        var answers = new FramedAnswers();
        connection.Features.Set(answers);
        var output = new UploadPings(connection.Transport.Output, options.Time);
        connection.Transport = new ClientGuard(
            connection.Transport,
            new ClientPings(timeMin, options.Time),
            backlog,
            answers,
            output
        );
    }

    /// <summary>Called when a request has got its thread.</summary>
    public static void OnBegun(IFeatureCollection request) => request.Find<CallBacklog>()?.OnBegun();
}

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

    /// <summary>Is told how many bytes arrive.</summary>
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
                if (
                    frame is
                    {
                        Type: FrameHead.Headers or FrameHead.Continuation,
                        PayloadBytes: > ConnectionMemory.UsualHeaderBytes
                    }
                )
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

    /// <summary>Returns only the first bytes. The next read returns the others, when fewer calls wait.</summary>
    private ReadResult UpTo(in ReadResult read, long bytes)
    {
        _seen = bytes;
        if (bytes == _given.Length)
            return read;
        _given = _given.Slice(0, bytes);
        return new ReadResult(_given, read.IsCanceled, isCompleted: false);
    }

    /// <summary>Returns only the checked bytes and ends the input. The others are never read.</summary>
    private ReadResult Ended(in ReadResult read)
    {
        _given = read.Buffer.Slice(0, Math.Min(_seen, read.Buffer.Length));
        return new ReadResult(_given, read.IsCanceled, isCompleted: true);
    }
}

/// <summary>
/// What an HTTP/2 client is sent. After <see cref="FrameExit.AskFor"/>, the web server's next frame is replaced by
/// GOAWAY with ENHANCE_YOUR_CALM and "too_many_pings", upon which gRPC clients ping less often. Nothing is sent after
/// it. The web server always writes a frame then, because its input has ended. One writer at a time, as for any pipe.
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
            SayGoodbye();
        return _lent = _isOver ? new byte[Math.Max(sizeHint, FrameHead.Bytes)] : output.GetMemory(sizeHint);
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
    private void SayGoodbye()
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

/// <summary>
/// Shared by both directions of a connection: the reader requests its end, and the writer sends it. Any thread.
/// </summary>
internal sealed class FrameExit
{
    private volatile bool _isAskedFor;

    public bool IsAskedFor => _isAskedFor;

    public int LastStream { get; private set; }

    public void AskFor(int lastStream)
    {
        LastStream = lastStream;
        _isAskedFor = true;
    }
}
