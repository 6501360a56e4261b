namespace KvStore.Grpc.Server;

/// <summary>
/// Counts the calls of one connection that wait for a thread. The web server queues a call when its headers are read,
/// in a queue that all connections share. Clients that open and reset calls as fast as possible (CVE-2023-44487) would
/// fill this queue. In a test, thirty such connections delayed another client by 12 s and used 900 MiB. So nothing more
/// is read from a connection while too many of its calls wait; TCP then slows the client down. Entries from other
/// members wait in the same queue. So while that queue is long, a connection adds only a few calls at a time.
/// </summary>
/// <remarks>One reader counts opened calls and waits. Any thread reports started calls.</remarks>
internal sealed class CallBacklog(int max, TimeProvider time)
{
    /// <summary>How many calls may wait while the server lacks threads or memory.</summary>
    private const int FewCalls = 4;

    /// <summary>
    /// The thread pool is congested if more work items than this wait for each processor: some 10 ms of work.
    /// </summary>
    private const int CongestedItems = 512;

    /// <summary>
    /// How long to wait for queued calls to start. After this time, Kestrel is assumed to have refused them all; such
    /// calls never start.
    /// </summary>
    private static readonly TimeSpan _startTimeout = TimeSpan.FromSeconds(5);

    private int _opened;
    private int _begun;
    private int _unended;
    private bool _mustYield;
    private TaskCompletionSource? _waiting;

    /// <summary>
    /// The connection's memory accounting. While the limit for all connections is reached, only a few calls may wait
    /// for a thread.
    /// </summary>
    public ConnectionMemory? Memory { get; init; }

    /// <summary>Counts the work items that wait for a thread, of all connections.</summary>
    public Func<long> PendingWork { get; init; } = static () => ThreadPool.PendingWorkItemCount;

    /// <summary>True if the reader must call <see cref="UntilRoomAsync"/> before it reads on.</summary>
    public bool IsFull => _mustYield || HasTooManyWaiting;

    private int Waiting => _opened - Volatile.Read(ref _begun);

    private bool HasTooManyWaiting =>
        Waiting is var waiting && (waiting >= max || (waiting > FewCalls && Memory is { IsAllUsedUp: true }));

    public void OnOpened()
    {
        _opened++;
        // Counting the pool's work items locks the queue of each thread, so only some calls do it.
        if (_opened % FewCalls == 0 && Waiting >= FewCalls)
            _mustYield = PendingWork() > CongestedItems * Processors.Count;
        Memory?.OnOpened(_unended++);
    }

    /// <summary>Called when the client ends or resets a stream. It may do both, so the count is an estimate.</summary>
    public void OnEnded() => _unended = Math.Max(_unended - 1, 0);

    public void OnBegun()
    {
        Interlocked.Increment(ref _begun);
        if (Volatile.Read(ref _waiting) is { } waiting && !HasTooManyWaiting)
            waiting.TrySetResult();
    }

    public async ValueTask UntilRoomAsync(CancellationToken cancellationToken)
    {
        if (_mustYield)
        {
            _mustYield = false;
            // The reader goes to the end of the pool's queue, behind the calls that it has opened.
            await Task.Yield();
            if (!HasTooManyWaiting)
                return;
        }

        var room = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Interlocked.Exchange(ref _waiting, room);
        try
        {
            // Check again: the last calls may have started before <see cref="OnBegun"/> could see the waiter.
            if (HasTooManyWaiting)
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
