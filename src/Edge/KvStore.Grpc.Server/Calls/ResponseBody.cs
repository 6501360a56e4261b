using System.Buffers;
using System.IO.Pipelines;
using KvStore.Primitives;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// The response body that Grpc.AspNetCore writes. A large message is kept outside the connection's buffers and written
/// in chunks, so that other streams, such as watches, can send in between (W9). The first flush sends the headers. If
/// there is no message, they contain the status.
/// </summary>
internal sealed class ResponseBody(GrpcCall call, IHttpResponseBodyFeature connection)
    : PipeWriter,
        IHttpResponseBodyFeature
{
    /// <summary>
    /// The web server buffers up to this much of an answer, so that small messages of a watch are sent together.
    /// </summary>
    private const int DirectBytesMax = 2 * AnswerChunks.Bytes;

    private readonly IHttpResponseBodyFeature _connection = connection;

    // The memory last rented from the pipe, and the bytes written to it but not yet committed. They are kept because
    // renting and committing each take a lock, which costs more than writing a small event. Both are empty while data
    // waits in _overflow or _largeAnswer.
    private Memory<byte> _lent;
    private int _filled;

    // Data that waits outside the pipe: the rest of a generated message, or a large encoded answer.
    private ByteWriter? _overflow;
    private EncodedAnswer? _largeAnswer;
    private bool _hasBegun;
    private long _bytes;
    private long _flushed;
    private long _messages;
    private int _counted;
    private int _chunkBytes = AnswerChunks.Bytes;
    private bool _hasLargeChunk;
    private FramedAnswer? _framed;

    public PipeWriter Writer => this;

    public Stream Stream => _connection.Stream;

    public long Bytes => _bytes;

    private int Room => _lent.Length - _filled;

    private bool IsLarge => _largeAnswer is not null || _overflow is { WrittenCount: > 0 };

    // A unary answer is sent completely once it has begun, because its command is already executed.
    private CancellationToken Ending => call.Method.Shape == RpcShape.Unary ? default : call.CancellationToken;

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (_largeAnswer is not null)
            throw new InvalidOperationException("flush a large message before writing the next one");
        if (_overflow is not null)
            return _overflow.GetMemory(sizeHint);
        if (Room < Math.Max(sizeHint, 1))
        {
            Begin();
            CommitFilled();
            _lent = _connection.Writer.GetMemory(sizeHint);
        }

        return _lent[_filled..];
    }

    public override Span<byte> GetSpan(int sizeHint = 0) =>
        Room >= Math.Max(sizeHint, 1) ? _lent.Span[_filled..] : GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        _bytes += bytes;
        if (_overflow is not null)
        {
            _overflow.Advance(bytes);
            return;
        }

        _filled += bytes;
        if (_bytes - _flushed >= DirectBytesMax)
            BeginOverflow();
    }

    /// <summary>Writes an encoded message of this length. Its prefix was already written.</summary>
    public void Write(EncodedAnswer answer, int length)
    {
        _counted++;
        if (length > AnswerChunks.Bytes || answer is PiecewiseAnswer)
        {
            this.Write(answer.Head.Span);
            CommitFilled();
            _bytes += answer.Body.Length + answer.RestBytes;
            _largeAnswer = answer;
            return;
        }

        if (length <= Room)
        {
            answer.CopyTo(_lent.Span[_filled..]);
            Advance(length);
        }
        else
        {
            answer.WriteTo(this);
        }

        answer.OnSent();
    }

    /// <summary>
    /// Sends what was written. Waits if the client reads more slowly than the server sends. Throws if the call has
    /// ended.
    /// </summary>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        Begin();
        CommitFilled();
        if (_flushed < _bytes)
            _messages += Math.Max(_counted, 1);
        _counted = 0;
        _flushed = _bytes;
        if (!IsLarge)
            return FlushChunkAsync();
        if (_largeAnswer is { MustKeepUp: true } && call.Memory?.LargeChunks is { } chunks && chunks.TryTake())
            return WriteLargeChunksAsync(chunks);
        return WriteChunksAsync();
    }

    /// <summary>
    /// Waits until the previous message is in an HTTP/2 frame, which it usually is, so that the next message begins a
    /// new frame, as in Go's server. Otherwise Kestrel joins small messages, which is much cheaper. Call it before the
    /// first message too, to start counting frames.
    /// </summary>
    public async ValueTask BeginFrameAsync(CancellationToken cancellationToken)
    {
        if (_bytes == 0)
        {
            _framed ??= FramedAnswers.Follow(call.Http);
            return;
        }

        if (_flushed < _bytes)
            await FlushAsync(CancellationToken.None).ConfigureAwait(false);
        if (_framed is not null)
            await _framed.UntilAsync(_bytes, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Called when the handler has written everything. A small answer is sent together with its status. A large answer
    /// must be flushed here: otherwise the web server would still buffer its unsent bytes after the call has ended,
    /// when the memory budget no longer counts them.
    /// </summary>
    public ValueTask EndAsync()
    {
        if (IsLarge || call.Answer is not null)
            return EndLargeAsync();
        End();
        return ValueTask.CompletedTask;
    }

    public override void CancelPendingFlush() => _connection.Writer.CancelPendingFlush();

    public override void Complete(Exception? exception = null) { }

    /// <summary>Does not send the headers yet: if no message follows, they must carry the status.</summary>
    public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    public Task CompleteAsync() => _connection.CompleteAsync();

    public void DisableBuffering() => _connection.DisableBuffering();

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("a gRPC answer cannot send files");

    private async ValueTask EndLargeAsync()
    {
        try
        {
            if (IsLarge && _largeAnswer is not PiecewiseAnswer)
                call.OnLargeAnswer(_bytes);
            if (_flushed < _bytes)
                await FlushAsync(CancellationToken.None).ConfigureAwait(false);
        }
        finally
        {
            End();
        }
    }

    private void End()
    {
        CommitFilled();
        if (_framed is not null)
            FramedAnswers.Leave(call.Http);
        if (_bytes == 0)
            return;
        call.Entry.Counters.OnSent(_flushed < _bytes ? _messages + Math.Max(_counted, 1) : _messages);
        call.Middleware.OnSent(_bytes);
    }

    private void BeginOverflow()
    {
        CommitFilled();
        _overflow = new ByteWriter(AnswerChunks.Bytes);
    }

    private void Begin()
    {
        if (_hasBegun)
            return;
        _hasBegun = true;
        call.KeepContentType();
        var started = _connection.StartAsync();
        if (!started.IsCompletedSuccessfully)
            started.GetAwaiter().GetResult();
    }

    private void CommitFilled()
    {
        if (_filled > 0)
            _connection.Writer.Advance(_filled);
        _filled = 0;
        _lent = default;
    }

    private async ValueTask<FlushResult> WriteLargeChunksAsync(LargeChunks chunks)
    {
        _hasLargeChunk = true;
        _chunkBytes = AnswerChunks.BytesMax;
        try
        {
            return await WriteChunksAsync().ConfigureAwait(false);
        }
        finally
        {
            _chunkBytes = AnswerChunks.Bytes;
            _hasLargeChunk = false;
            chunks.GiveBack();
        }
    }

    private async ValueTask<FlushResult> WriteChunksAsync()
    {
        await FlushChunkAsync().ConfigureAwait(false);
        var unflushed = 0;
        if (_overflow is not null)
            unflushed = await WritePieceAsync(_overflow.WrittenMemory, unflushed).ConfigureAwait(false);
        if (_largeAnswer is not null)
            unflushed = await WritePieceAsync(_largeAnswer.Body, unflushed).ConfigureAwait(false);
        for (var i = 0; i < _largeAnswer?.Rest.Length; i++)
            unflushed = await WritePieceAsync(_largeAnswer.Rest.Span[i], unflushed).ConfigureAwait(false);
        while (_largeAnswer is PiecewiseAnswer { HasNext: true } piecewise)
        {
            // Flush before waiting for the next piece. Kestrel's output loop spins while a stream has unflushed bytes,
            // and a few such loops would hold all pool threads, one of which must produce that piece.
            if (unflushed > 0)
                await EndChunkAsync().ConfigureAwait(false);
            var piece = await NextPieceAsync(piecewise).ConfigureAwait(false);
            unflushed = await WritePieceAsync(piece, unflushed: 0).ConfigureAwait(false);
        }

        _overflow?.Release();
        _largeAnswer?.OnSent();
        _overflow = null;
        _largeAnswer = null;
        return await FlushChunkAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// gRPC's clients report a status in the middle of a message as Internal, and do not retry. They read the HTTP/2
    /// error REFUSED_STREAM as Unavailable ("gRPC over HTTP2"), which is true of a piecewise answer: it only reads.
    /// </summary>
    private async ValueTask<ReadOnlyMemory<byte>> NextPieceAsync(PiecewiseAnswer answer)
    {
        const int RefusedStream = 7;
        try
        {
            return await answer.NextAsync().ConfigureAwait(false);
        }
        catch (Exception failed)
            when (call.Middleware.Options.StatusOfException?.Invoke(failed) is { Code: StatusCode.Unavailable })
        {
            call.Http.Features.Get<IHttpResetFeature>()?.Reset(RefusedStream);
            throw;
        }
    }

    /// <summary>
    /// Writes part of an answer, flushing after each chunk. Returns how many bytes are not flushed yet.
    /// </summary>
    private async ValueTask<int> WritePieceAsync(ReadOnlyMemory<byte> piece, int unflushed)
    {
        while (!piece.IsEmpty)
        {
            var chunk = piece[..Math.Min(piece.Length, _chunkBytes - unflushed)];
            Offer(chunk.Span);
            piece = piece[chunk.Length..];
            unflushed += chunk.Length;
            if (unflushed < _chunkBytes)
                continue;
            await EndChunkAsync().ConfigureAwait(false);
            unflushed = 0;
        }

        return unflushed;
    }

    /// <summary>Flushes a chunk, and sizes the next chunk by the time that the client took.</summary>
    private async ValueTask EndChunkAsync()
    {
        var time = call.Middleware.Options.Time;
        var offered = time.GetTimestamp();
        await FlushChunkAsync().ConfigureAwait(false);
        if (!_hasLargeChunk)
            _chunkBytes = AnswerChunks.Next(_chunkBytes, time.GetElapsedTime(offered), _largeAnswer);
    }

    /// <summary>
    /// Writes bytes to the pipe. A full chunk goes into one pooled array, because the pipe would otherwise take its
    /// lock for each 4 KiB block.
    /// </summary>
    private void Offer(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < AnswerChunks.Bytes)
        {
            _connection.Writer.Write(bytes);
            return;
        }

        bytes.CopyTo(_connection.Writer.GetSpan(bytes.Length));
        _connection.Writer.Advance(bytes.Length);
    }

    private async ValueTask<FlushResult> FlushChunkAsync()
    {
        call.Answer?.OnOffered();
        var flushed = await _connection.Writer.FlushAsync(Ending).ConfigureAwait(false);
        call.Answer?.OnTaken();
        return flushed.IsCompleted || flushed.IsCanceled
            ? throw new OperationCanceledException("the client no longer reads the answer")
            : flushed;
    }
}
