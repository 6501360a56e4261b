using System.Buffers;
using System.IO.Pipelines;

namespace KvStore.Grpc.Server;

/// <summary>
/// Counts the bytes that an HTTP/1.1 connection has received and not consumed: headers or a body that are not complete.
/// </summary>
internal sealed class CountedInput(IDuplexPipe transport, ConnectionMemory memory) : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = transport.Input;
    private ReadOnlySequence<byte> _given;
    private long _counted;

    public PipeReader Input => this;

    public PipeWriter Output => transport.Output;

    public override bool TryRead(out ReadResult result)
    {
        if (!_input.TryRead(out result))
            return false;
        _given = result.Buffer;
        return true;
    }

    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        var result = await _input.ReadAsync(cancellationToken).ConfigureAwait(false);
        _given = result.Buffer;
        return result;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        var kept = _given.IsEmpty ? 0 : _given.Slice(consumed).Length;
        _given = default;
        _input.AdvanceTo(consumed, examined);
        if (kept != _counted)
            memory.Add(kept - _counted);
        _counted = kept;
    }

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);
}
