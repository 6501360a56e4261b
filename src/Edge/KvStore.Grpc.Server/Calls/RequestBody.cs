using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using KvStore.Primitives;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// The request body that Grpc.AspNetCore reads, one complete message at a time. Messages are checked as in Go's server,
/// because clients compare its errors. For a method with a single request, the body ends after that message, without
/// waiting for more data. A message is read in place or from shared memory, and is valid until the next one is read or
/// the call ends.
/// </summary>
internal sealed class RequestBody(GrpcCall call, PipeReader body) : PipeReader, IRequestBodyPipeFeature
{
    /// <summary>The length of a gRPC message's prefix: a compression flag and the message length.</summary>
    public const int HeadBytes = 1 + sizeof(uint);

    private readonly PipeReader _body = body;
    private readonly bool _isSingle = call.Method.Shape is RpcShape.Unary or RpcShape.ServerStreaming;
    private ReadOnlySequence<byte> _rest;
    private byte[]? _rented;
    private HeldRequest? _held;
    private uint _heldBytes;
    private uint _waitingBytes;
    private bool _holdsBuffer;
    private bool _ended;

    public PipeReader Reader => this;

    /// <summary>The message that was read last, without its prefix; empty once its memory is given back.</summary>
    public ReadOnlyMemory<byte> Message { get; private set; }

    /// <summary>The exception that <see cref="GrpcCall.EndsRequestsIfInterrupted"/> has kept back, or null.</summary>
    public Exception? Interruption { get; private set; }

    /// <summary>Whether another whole message is here, which is neither compressed nor too large.</summary>
    public bool HasNext
    {
        get
        {
            var head = new SequenceReader<byte>(_holdsBuffer ? _rest : default);
            return head.TryRead(out var flag)
                && flag == 0
                && head.TryReadBigEndian(out int length)
                && (uint)length <= Math.Min(head.Remaining, call.Middleware.Options.ReceiveBytesMax);
        }
    }

    // Not an async method, because most requests arrive together with their headers.
    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ReturnRented();
        if (!_holdsBuffer && !_ended && _body.TryRead(out var arrived))
            Hold(arrived);
        return _holdsBuffer && TryTake(out var message) ? new(Whole(message)) : ReadMoreAsync(cancellationToken);
    }

    public override bool TryRead(out ReadResult result) =>
        throw new NotSupportedException("only asynchronous reads are supported");

    /// <summary>
    /// Does nothing: the whole message is consumed, and the pipe gets its memory back when the next one is read.
    /// </summary>
    public override void AdvanceTo(SequencePosition consumed) { }

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) { }

    public override void CancelPendingRead() => _body.CancelPendingRead();

    public override void Complete(Exception? exception = null) { }

    /// <summary>Returns the memory to the pipe, so that the client's flow-control window opens again.</summary>
    public void Release()
    {
        ReturnRented();
        OpenWindow();
    }

    /// <summary>As <see cref="Release"/>, but keeps a copy of <see cref="Message"/>.</summary>
    public void Detach()
    {
        if (_rented is null)
            Message = Message.ToArray();
        EndHold();
        OpenWindow();
    }

    /// <summary>As <see cref="Detach"/>, with the caller's copy. A large message stays counted in its budget.</summary>
    public void MoveTo(ReadOnlyMemory<byte> copy)
    {
        ReplaceMessage(copy);
        OpenWindow();
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ReadMoreAsync(CancellationToken cancellationToken)
    {
        while (!_ended || _waitingBytes > 0)
        {
            if (_waitingBytes > 0)
            {
                // While waiting for memory, leave the received bytes in the pipe, so that flow control stops the
                // client.
                _held = await call
                    .Middleware.Options.Requests!.TakeAsync(call.Http, _waitingBytes, call.CancellationToken)
                    .ConfigureAwait(false);
                _heldBytes = _waitingBytes;
                _waitingBytes = 0;
            }
            else
            {
                try
                {
                    if (_holdsBuffer)
                        GiveBack();
                    if (!_body.TryRead(out var result))
                        result = await _body
                            .ReadAsync(cancellationToken.CanBeCanceled ? cancellationToken : call.CancellationToken)
                            .ConfigureAwait(false);
                    Hold(result);
                }
                catch (Exception failure) when (call.EndsRequestsIfInterrupted && IsEndOfCall(failure))
                {
                    Interruption = failure;
                    return new ReadResult(default, isCanceled: false, isCompleted: true);
                }
            }

            if (TryTake(out var message))
                return Whole(message);
        }

        return End();
    }

    // A handler may cancel a read for a reason of its own, and then expects the exception.
    private bool IsEndOfCall(Exception failure) =>
        failure is IOException
        || (failure is OperationCanceledException && call.CancellationToken.IsCancellationRequested);

    // Keeps a read's buffer until the pipe is advanced, unless the read is empty and final: Go's client resets a stream
    // right after ending it, and advancing the pipe would then throw.
    private void Hold(in ReadResult read)
    {
        _rest = read.Buffer;
        _holdsBuffer = !read.IsCompleted || !read.Buffer.IsEmpty;
        _ended = read.IsCompleted;
    }

    private ReadResult Whole(in ReadOnlySequence<byte> message) =>
        new(message, isCanceled: false, isCompleted: _isSingle);

    private void OpenWindow()
    {
        if (!_holdsBuffer)
            return;
        try
        {
            GiveBack();
        }
        catch (Exception reset) when (reset is IOException or OperationCanceledException)
        {
            // Advancing the pipe throws if the client or Kestrel has reset the stream. Its flow-control window no
            // longer matters then.
        }
    }

    // Checks in the order of Go's server: the length at once, the compression flag when the message is complete.
    private bool TryTake(out ReadOnlySequence<byte> message)
    {
        message = default;
        var head = new SequenceReader<byte>(_rest);
        if (!head.TryRead(out var flag) || !head.TryReadBigEndian(out int announced))
            return false;
        var length = (uint)announced;
        var max = call.Middleware.Options.ReceiveBytesMax;
        if (length > max)
            throw new GrpcException(GrpcTexts.TooLarge(length, max));
        if (!TryHold(length))
            return false;
        _held?.OnArriving(head.Remaining);
        if (head.Remaining < length)
            return false;
        _held?.OnArrived();
        var arrived = _rest.Slice(0, HeadBytes + length);
        message = flag switch
        {
            0 => InOnePiece(arrived),
            1 when call.Headers.GrpcEncoding == GzipMessage.Encoding => Decompress(arrived.Slice(HeadBytes), max),
            1 => throw new GrpcException(StatusCode.Internal, GrpcTexts.CompressedWithoutEncoding),
            _ => throw new GrpcException(GrpcTexts.UnexpectedFlag(flag)),
        };
        if (message.IsEmpty)
            return false;
        _rest = _rest.Slice(arrived.End);
        Message = message.First[HeadBytes..];
        call.Entry.Counters.OnReceived();
        call.Middleware.OnReceived(HeadBytes + length);
        if (_isSingle && call.Middleware.Options.AdmitRequest?.Invoke(call) is { IsOK: false } refusal)
            throw new GrpcException(refusal);
        return true;
    }

    /// <summary>
    /// Reserves memory for a large message; false if it must wait. An in-process call needs none, because the network
    /// request that caused it was already charged.
    /// </summary>
    private bool TryHold(uint bytes)
    {
        if (bytes <= RequestBudget.SmallBytes || _held is not null)
            return true;
        if (call.Memory is null || call.Middleware.Options.Requests is not { } budget)
            return true;
        _held = budget.TryTake(call.Http, bytes);
        _heldBytes = _held is null ? 0 : bytes;
        _waitingBytes = _held is null ? bytes : 0;
        return _held is not null;
    }

    private void EndHold()
    {
        _held?.Dispose();
        _held = null;
    }

    // Handles the end of the request stream. It is an error within a message, or before a required message.
    private ReadResult End()
    {
        // For a unary call, Go's server passes on the error of its reader, which has no code.
        if (call.Method.Shape == RpcShape.Unary)
            throw new GrpcException(StatusCode.Unknown, _rest.Length < HeadBytes ? "EOF" : GrpcTexts.TruncatedMessage);
        if (_holdsBuffer && !_rest.IsEmpty)
            throw new GrpcException(StatusCode.Internal, GrpcTexts.TruncatedMessage);
        return _isSingle
            ? throw new GrpcException(StatusCode.Internal, GrpcTexts.NoRequestMessage)
            : new ReadResult(default, isCanceled: false, isCompleted: true);
    }

    private ReadOnlySequence<byte> InOnePiece(in ReadOnlySequence<byte> message)
    {
        if (message.IsSingleSegment)
            return message;
        var length = (int)message.Length;
        _rented = LargeArrays.Pool.Rent(length);
        message.CopyTo(_rented);
        return new ReadOnlySequence<byte>(_rented, 0, length);
    }

    /// <summary>
    /// Returns an empty sequence if the message must wait for memory. It waits compressed, and is decompressed again
    /// later.
    /// </summary>
    private ReadOnlySequence<byte> Decompress(in ReadOnlySequence<byte> message, int max)
    {
        _rented = GzipMessage.Decompress(message, HeadBytes, max, out var length);
        if (length > _heldBytes)
            EndHold();
        if (!TryHold((uint)length))
        {
            ReturnRented();
            return ReadOnlySequence<byte>.Empty;
        }

        _held?.OnArrived();
        _rented[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(_rented.AsSpan(1), length);
        return new ReadOnlySequence<byte>(_rented, 0, HeadBytes + length);
    }

    private void ReturnRented()
    {
        ReplaceMessage(default);
        EndHold();
    }

    private void ReplaceMessage(ReadOnlyMemory<byte> message)
    {
        if (_rented is not null)
            LargeArrays.Pool.Return(_rented);
        _rented = null;
        Message = message;
    }

    private void GiveBack()
    {
        _holdsBuffer = false;
        _body.AdvanceTo(_rest.Start, _rest.End);
    }
}
