using KvStore.Grpc.Server;

namespace KvStore.Api;

/// <summary>
/// Limits how many client reads may block on the disk at once. Each blocks a pool thread, so a hung store would
/// otherwise stop all calls, health checks and peers. Further reads wait for a permit without a thread. Thread-safe.
/// </summary>
internal sealed class DiskReadPermits(ApiOptions options)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<TaskCompletionSource> _waiting = [];

    private int _takenAndWaiting;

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

    /// <summary>Waits for a permit. False if the request timeout passes or the call ends first.</summary>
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

    /// <summary>Releases a permit, and passes it to the call that has waited longest.</summary>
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
