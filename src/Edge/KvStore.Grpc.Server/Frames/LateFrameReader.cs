using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace KvStore.Grpc.Server;

/// <summary>
/// Passes the frames of an HTTP/2 client through <see cref="LateFrames"/>. A frame is held back until it is complete,
/// because its call may end meanwhile. Unchanged frames are not copied. One reader at a time, which must consume all
/// examined bytes before it gets more, as Kestrel does.
/// </summary>
internal sealed class LateFrameReader(PipeReader input, LateFrames frames) : PipeReader
{
    private const int PrefaceBytes = 24;

    /// <summary>Kestrel's limit. It ends the connection at the header of a longer frame.</summary>
    private const int PayloadBytesMax = 16 * 1024;

    /// <summary>
    /// The most bytes checked before Kestrel reads them; equal to Kestrel's read size. If a frame were checked further
    /// ahead, its call could end between the check and Kestrel's read.
    /// </summary>
    private const int BatchBytes = 4096;

    /// <summary>How many of the next input bytes can go to Kestrel unchanged. Some may not have arrived yet.</summary>
    private long _passed = PrefaceBytes;

    private ReadOnlySequence<byte> _given;

    /// <summary>
    /// Where the received bytes end, if only an incomplete frame follows <see cref="_given"/>; otherwise null.
    /// </summary>
    private SequencePosition? _incompleteEnd;

    /// <summary>Rewritten frames, which Kestrel reads before any further input.</summary>
    private ReadOnlySequence<byte> _rewritten;

    public override bool TryRead(out ReadResult result)
    {
        if (_rewritten.IsEmpty)
        {
            result = default;
            return input.TryRead(out var read) && TryGive(read, out result);
        }

        result = Rewritten();
        return true;
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (!_rewritten.IsEmpty)
            return ValueTask.FromResult(Rewritten());
        while (true)
        {
            var read = input.ReadAsync(cancellationToken);
            if (!read.IsCompletedSuccessfully)
                return WaitAsync(read, cancellationToken);
            if (TryGive(read.Result, out var result))
                return ValueTask.FromResult(result);
        }
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!_rewritten.IsEmpty)
        {
            _rewritten = _rewritten.Slice(consumed);
            return;
        }

        _passed -= _given.Slice(0, consumed).Length;
        if (_incompleteEnd is { } end && _given.Slice(examined).IsEmpty)
            examined = end;
        input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    // Called for each read of a busy connection, so the state machine is pooled.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(ValueTask<ReadResult> read, CancellationToken cancellationToken)
    {
        ReadResult result;
        while (!TryGive(await read.ConfigureAwait(false), out result))
            read = input.ReadAsync(cancellationToken);
        return result;
    }

    /// <summary>Produces Kestrel's next read. False if more bytes must arrive first.</summary>
    private bool TryGive(in ReadResult read, out ReadResult result)
    {
        var buffer = read.Buffer;
        frames.ApplyResets();
        var lacksBytes = PassFrames(buffer);
        if (_passed == 0 && !lacksBytes && !read.IsCanceled)
        {
            RewriteFrames(buffer);
            result = Rewritten();
            return true;
        }

        _given = buffer.Slice(0, Math.Min(_passed, buffer.Length));
        _incompleteEnd = lacksBytes ? buffer.End : null;
        result = new ReadResult(_given, read.IsCanceled, read.IsCompleted && lacksBytes);
        if (!_given.IsEmpty || result.IsCanceled || result.IsCompleted)
            return true;
        input.AdvanceTo(buffer.Start, buffer.End);
        return false;
    }

    /// <summary>
    /// Accepts unchanged frames until the batch is full or a frame needs rewriting. True if the input runs out first.
    /// </summary>
    private bool PassFrames(in ReadOnlySequence<byte> buffer)
    {
        if (_passed >= buffer.Length)
            return true;
        var rest = buffer.Slice(_passed);
        while (_passed < BatchBytes)
        {
            if (!TryPeek(rest, out var frame))
                return true;
            var frameBytes = FrameHead.Bytes + frame.PayloadBytes;
            if (frame.PayloadBytes > PayloadBytesMax)
            {
                _passed += frameBytes;
                return _passed >= buffer.Length;
            }

            if (rest.Length < frameBytes)
                return true;
            if (!frames.TryPass(frame))
                return false;
            _passed += frameBytes;
            rest = rest.Slice(frameBytes);
        }

        return false;
    }

    private void RewriteFrames(ReadOnlySequence<byte> rest)
    {
        var output = new ArrayBufferWriter<byte>();
        while (
            output.WrittenCount < BatchBytes
            && TryPeek(rest, out var frame)
            && frame.PayloadBytes <= Math.Min(PayloadBytesMax, rest.Length - FrameHead.Bytes)
        )
        {
            frames.Rewrite(frame, rest.Slice(FrameHead.Bytes, frame.PayloadBytes), output);
            rest = rest.Slice(FrameHead.Bytes + frame.PayloadBytes);
        }

        input.AdvanceTo(rest.Start);
        _rewritten = new ReadOnlySequence<byte>(output.WrittenMemory);
    }

    private ReadResult Rewritten() => new(_rewritten, isCanceled: false, isCompleted: false);

    private static bool TryPeek(in ReadOnlySequence<byte> bytes, out FrameHead frame)
    {
        if (bytes.FirstSpan is { Length: >= FrameHead.Bytes } first)
        {
            frame = FrameHead.Read(first);
            return true;
        }

        frame = default;
        if (bytes.Length < FrameHead.Bytes)
            return false;
        Span<byte> head = stackalloc byte[FrameHead.Bytes];
        bytes.Slice(0, FrameHead.Bytes).CopyTo(head);
        frame = FrameHead.Read(head);
        return true;
    }
}
