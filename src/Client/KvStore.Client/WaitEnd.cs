using KvStore.Grpc;

namespace KvStore.Client;

/// <summary>
/// Ends a stream or a long wait when its caller cancels it or the client is disposed, and tells which of the two
/// happened.
/// </summary>
internal sealed class WaitEnd(CancellationToken caller, CancellationToken disposed) : IDisposable
{
    private readonly CancellationTokenSource _either = CancellationTokenSource.CreateLinkedTokenSource(
        caller,
        disposed
    );

    public CancellationToken Token => _either.Token;

    /// <summary>Returns the exception to throw instead, or null to keep the original.</summary>
    public Exception? Replace(Exception ended)
    {
        if (!caller.IsCancellationRequested)
            return disposed.IsCancellationRequested && ended is OperationCanceledException or GrpcException
                ? new ObjectDisposedException(typeof(KvClient).FullName)
                : null;
        // Callers compare the exception's token with their own.
        return ended switch
        {
            TaskCanceledException => new TaskCanceledException(ended.Message, ended.InnerException, caller),
            OperationCanceledException => new OperationCanceledException(ended.Message, ended.InnerException, caller),
            _ => null,
        };
    }

    public void Dispose() => _either.Dispose();
}
