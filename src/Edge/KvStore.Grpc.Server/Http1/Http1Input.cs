using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace KvStore.Grpc.Server;

/// <summary>
/// What Kestrel reads from an HTTP/1 client: its bytes, with the corrections of <see cref="RequestHeads"/>. The end of
/// the input is reported only after Kestrel has examined all bytes, because it refuses even a complete body that it
/// gets together with the end. One reader at a time, as for any pipe.
/// </summary>
internal sealed class Http1Input(IDuplexPipe transport) : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = transport.Input;
    private readonly RequestHeads _heads = new();
    private ReadOnlySequence<byte> _given;

    /// <summary>Bytes that were taken from the transport and corrected. Kestrel reads them before all others.</summary>
    private ReadOnlySequence<byte> _corrected;

    // How many of the transport's unread bytes were scanned by us, and how many were examined by Kestrel.
    private long _scanned;
    private long _examined;

    public PipeReader Input => this;

    public PipeWriter Output => transport.Output;

    public override bool TryRead(out ReadResult result)
    {
        if (!_corrected.IsEmpty)
        {
            result = Corrected(isCanceled: false);
            return true;
        }

        if (!_input.TryRead(out result))
            return false;
        result = Scan(result);
        return true;
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (!_corrected.IsEmpty)
            return ValueTask.FromResult(Corrected(isCanceled: false));
        var read = _input.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? ValueTask.FromResult(Scan(read.Result)) : ScanAsync(read);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!_corrected.IsEmpty)
        {
            // The corrected bytes end with a whole line, so Kestrel needs no more input to consume them.
            _corrected = _corrected.Slice(consumed);
            return;
        }

        _scanned = Math.Max(_scanned - _given.Slice(0, consumed).Length, 0);
        _examined = _given.Slice(consumed, examined).Length;
        _input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);

    // Called for each read of a busy connection, so the state machine is pooled.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ScanAsync(ValueTask<ReadResult> read) => Scan(await read.ConfigureAwait(false));

    private ReadResult Scan(in ReadResult read)
    {
        _given = read.Buffer;
        var correction = _heads.Scan(_given.Slice(_scanned), out var unchanged);
        _scanned += unchanged;
        if (correction is not (var lineBytes, var replacement))
            return new ReadResult(_given, read.IsCanceled, read.IsCompleted && _examined >= _given.Length);
        _corrected = new ReadOnlySequence<byte>([.. _given.Slice(0, _scanned).ToArray(), .. replacement]);
        _input.AdvanceTo(_given.GetPosition(_scanned + lineBytes));
        _scanned = 0;
        _examined = 0;
        return Corrected(read.IsCanceled);
    }

    private ReadResult Corrected(bool isCanceled) => new(_corrected, isCanceled, isCompleted: false);
}
