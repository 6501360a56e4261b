using System.IO.Pipelines;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;

namespace KvStore.Grpc.Server;

/// <summary>
/// Reports a connection reset when the kernel has given up on the other end (ETIMEDOUT, EHOSTUNREACH). Kestrel passes
/// on the socket's own exception in this case, which Kestrel and every handler treat as an internal error. Not needed
/// with TLS, whose stream turns every error into an <see cref="IOException"/>. One reader at a time, as for any pipe.
/// </summary>
internal sealed class LostConnectionReader(PipeReader input) : PipeReader
{
    public override bool TryRead(out ReadResult result)
    {
        try
        {
            return input.TryRead(out result);
        }
        catch (SocketException lost)
        {
            throw Reset(lost);
        }
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            var read = input.ReadAsync(cancellationToken);
            return read.IsCompletedSuccessfully ? read : AwaitAsync(read);
        }
        catch (SocketException lost)
        {
            // If the pipe has already failed, ReadAsync throws synchronously.
            throw Reset(lost);
        }
    }

    public override void AdvanceTo(SequencePosition consumed) => input.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        input.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    // Called for each read of a busy connection, so the state machine is pooled.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<ReadResult> AwaitAsync(ValueTask<ReadResult> read)
    {
        try
        {
            return await read.ConfigureAwait(false);
        }
        catch (SocketException lost)
        {
            throw Reset(lost);
        }
    }

    private static ConnectionResetException Reset(SocketException lost) => new(lost.Message, lost);
}
