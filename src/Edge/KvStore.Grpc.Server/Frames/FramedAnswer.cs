namespace KvStore.Grpc.Server;

/// <summary>
/// Counts the bytes of one answer that Kestrel has put into HTTP/2 DATA frames. One thread adds, one waits.
/// </summary>
internal sealed class FramedAnswer
{
    private readonly Lock _lock = new();
    private long _bytes;
    private long _wanted;
    private TaskCompletionSource? _waiting;

    public void Add(int bytes)
    {
        lock (_lock)
        {
            _bytes += bytes;
            if (_waiting is null || _bytes < _wanted)
                return;
            _waiting.SetResult();
            _waiting = null;
        }
    }

    /// <summary>
    /// Completes when this many bytes of the body are in frames. Bytes written afterwards go into new frames.
    /// </summary>
    public Task UntilAsync(long bytes, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_bytes >= bytes)
                return Task.CompletedTask;
            _wanted = bytes;
            _waiting = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _waiting.Task.WaitAsync(cancellationToken);
        }
    }
}
