using KvStore.Grpc.Server;

namespace KvStore.Api;

/// <summary>
/// Limits the reads of clients that may wait for the disk at the same time. Each blocks a thread of the pool, so
/// without a limit, a store that hangs would stop all calls, the health checks and the peers. Further reads wait
/// without a thread. Any thread.
/// </summary>
internal sealed class DiskReadPermits(ApiOptions options)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<TaskCompletionSource> _waiting = [];

    /// <summary>The turns that are taken, and the calls that wait for one.</summary>
    private int _takenAndWaiting;

    /// <summary>Takes a turn if one is free.</summary>
    public bool TryTake()
    {
        if (Volatile.Read(ref _takenAndWaiting) >= options.DiskReadsMax)
            return false;
        lock (_lock)
        {
            var isFree = _takenAndWaiting < options.DiskReadsMax;
            _takenAndWaiting += isFree ? 1 : 0;
            return isFree;
        }
    }

    /// <summary>
    /// Takes a turn. False if none is free within the server's time limit, or if the call ends first.
    /// </summary>
    public async ValueTask<bool> TakeAsync(GrpcCall call)
    {
        LinkedListNode<TaskCompletionSource> waiter;
        lock (_lock)
        {
            if (_takenAndWaiting++ < options.DiskReadsMax)
                return true;
            waiter = _waiting.AddLast(new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        }

        await waiter
            .Value.Task.WaitAsync(options.RequestTimeout, options.Time, call.CancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_lock)
        {
            if (waiter.List is null)
                return true;
            _waiting.Remove(waiter);
            _takenAndWaiting--;
            return false;
        }
    }

    /// <summary>Ends a turn, and passes it to the call that has waited longest.</summary>
    public void Release()
    {
        lock (_lock)
        {
            _takenAndWaiting--;
            if (_waiting.First is not { } next)
                return;
            _waiting.RemoveFirst();
            next.Value.SetResult();
        }
    }
}
