namespace KvStore.Grpc.Server;

/// <summary>
/// Counts the calls of one connection that wait for a thread. The web server queues a call when its headers are read,
/// in a queue that all connections share. Clients that open and reset calls as fast as possible (CVE-2023-44487) would
/// fill this queue. In a test, thirty such connections delayed another client by 12 s and used 900 MiB. So nothing more
/// is read from a connection while too many of its calls wait; TCP then slows the client down.
/// </summary>
/// <remarks>One reader counts opened calls and waits. Any thread reports started calls.</remarks>
internal sealed class CallBacklog(int max, TimeProvider time)
{
    /// <summary>
    /// How long to wait for queued calls to start. After this time, Kestrel is assumed to have refused them all; such
    /// calls never start.
    /// </summary>
    private static readonly TimeSpan _startTimeout = TimeSpan.FromSeconds(5);

    private int _opened;
    private int _begun;
    private int _unended;
    private TaskCompletionSource? _waiting;

    /// <summary>
    /// The connection's memory accounting. While the limit for all connections is reached, only a few calls may wait
    /// for a thread.
    /// </summary>
    public ConnectionMemory? Memory { get; init; }

    public bool IsFull =>
        _opened - Volatile.Read(ref _begun) is var waiting
        && (waiting >= max || (waiting > 4 && Memory is { IsAllUsedUp: true }));

    public void OnOpened()
    {
        _opened++;
        Memory?.OnOpened(_unended++);
    }

    /// <summary>Called when the client ends or resets a stream. It may do both, so the count is an estimate.</summary>
    public void OnEnded() => _unended = Math.Max(_unended - 1, 0);

    public void OnBegun()
    {
        Interlocked.Increment(ref _begun);
        if (Volatile.Read(ref _waiting) is { } waiting && !IsFull)
            waiting.TrySetResult();
    }

    public async ValueTask UntilRoomAsync(CancellationToken cancellationToken)
    {
        var room = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Interlocked.Exchange(ref _waiting, room);
        try
        {
            // Check again: the last calls may have started before <see cref="OnBegun"/> could see the waiter.
            if (IsFull)
                await room.Task.WaitAsync(_startTimeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            Interlocked.Exchange(ref _begun, _opened);
        }
        finally
        {
            Volatile.Write(ref _waiting, null);
        }
    }
}
