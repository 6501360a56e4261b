using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using Microsoft.AspNetCore.Http;

namespace KvStore.Api;

/// <summary>
/// A semaphore whose waiters are served by a <see cref="FairQueue{T}"/>. A call that has waited continues inside this
/// object's work item, of which the thread pool holds only one. So a flood of long calls waits here, and not in the
/// pool's queue, where it would delay every step of all other calls. Thread-safe.
/// </summary>
/// <param name="count">The number of permits.</param>
/// <param name="cause">The cause for which calls are refused.</param>
/// <param name="options">Has the clock, and the memory for waiting calls.</param>
internal sealed class FairPermits(int count, Overload cause, ApiOptions options)
    : IRequestTurnstile,
        IThreadPoolWorkItem
{
    /// <summary>The work item runs further calls for this long, so that short calls keep up in a busy pool.</summary>
    private static readonly TimeSpan _timeSlice = TimeSpan.FromMilliseconds(1);

    private readonly Lock _lock = new();
    private readonly FairQueue<Waiter> _queue = new(options.Memory.QueueBytesMax);
    private int _taken;
    private bool _isScheduled;

    /// <summary>How long a call may wait, whatever its deadline.</summary>
    public TimeSpan WaitMax { get; init; } = Timeout.InfiniteTimeSpan;

    /// <summary>The part of its own timeout that a call may wait (<see cref="QueuedCall.LatestTurn"/>).</summary>
    public double? TimeoutShare { get; init; }

    public bool CountsRefusals { get; init; } = true;

    public bool AreAllTaken => Volatile.Read(ref _taken) >= count;

    /// <summary>Takes a permit that no waiting call needs. Use this for work that is too short to take turns.</summary>
    public bool TryTake()
    {
        lock (_lock)
        {
            var isSpare = _taken + _queue.Count < count;
            _taken += isSpare ? 1 : 0;
            return isSpare;
        }
    }

    /// <summary>Waits for the call's turn and a permit. Returns null if the call has got the permit.</summary>
    public ValueTask<EtcdError?> TakeAsync(EtcdCall call, long cost) =>
        ThreadPool.PendingWorkItemCount == 0 && TryTake() ? default : WaitAsync(call, cost);

    /// <summary>
    /// Waits for a permit for a request that is not read yet. Its user is still unknown, so only the address identifies
    /// the client.
    /// </summary>
    public async ValueTask<bool> TryTakeAsync(HttpContext http, long bytes, CancellationToken cancellationToken)
    {
        var waiter = Enqueue(EtcdCall.FlowOf(http.Connection, user: ""), bytes, timeout: null, requestBytes: 0);
        return await WaitAsync(waiter, cancellationToken).ConfigureAwait(false) is null;
    }

    public void Release()
    {
        lock (_lock)
        {
            _taken--;
            Schedule();
        }
    }

    public List<WaitingClient> Clients()
    {
        lock (_lock)
            return _queue.Clients(options.Now);
    }

    void IThreadPoolWorkItem.Execute()
    {
        lock (_lock)
            _isScheduled = false;
        var sliceEnd = options.Now + _timeSlice;
        while (TakeNext(out var isLate) is { } waiter)
        {
            if (isLate)
                Refuse(waiter);
            else
                waiter.Outcome.SetResult(null);
            if (options.Now >= sliceEnd)
                break;
        }
    }

    private async ValueTask<EtcdError?> WaitAsync(EtcdCall call, long cost)
    {
        var started = options.Time.GetTimestamp();
        var waiter = Enqueue(call.Flow, cost, call.RemainingTime, call.Request.Length);
        var error = await WaitAsync(waiter, call.CancellationToken).ConfigureAwait(false);
        call.Timestamps = call.Timestamps.WithQueueTime(options.Time.GetTimestamp() - started);
        return error == EtcdErrors.CallerCanceled ? call.CancellationError : error;
    }

    private async ValueTask<EtcdError?> WaitAsync(Waiter waiter, CancellationToken cancellationToken)
    {
        Task outcome = waiter.Outcome.Task;
        await outcome
            .WaitAsync(WaitMax, options.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // The rest of the call must not run inside the callback of a timer or a cancellation.
        if (!outcome.IsCompleted || cancellationToken.IsCancellationRequested)
            await Task.Yield();
        bool hasGivenUp;
        lock (_lock)
            hasGivenUp = _queue.Remove(waiter);
        if (!hasGivenUp)
            return await waiter.Outcome.Task.ConfigureAwait(false);
        return cancellationToken.IsCancellationRequested ? EtcdErrors.CallerCanceled : EtcdErrors.Timeout;
    }

    private Waiter Enqueue(Flow flow, long cost, TimeSpan? timeout, int requestBytes)
    {
        var now = options.Now;
        var waiter = new Waiter
        {
            Cost = cost,
            Since = now,
            LatestTurn = now + (timeout * TimeoutShare),
            RequestBytes = requestBytes,
        };
        lock (_lock)
        {
            _queue.Add(flow, waiter);
            Schedule();
        }

        while (Evict() is { } evicted)
            Refuse(evicted);
        return waiter;
    }

    private Waiter? Evict()
    {
        lock (_lock)
            return _queue.TryEvict(out var waiter) ? waiter : null;
    }

    private Waiter? TakeNext(out bool isLate)
    {
        isLate = false;
        lock (_lock)
        {
            if (AreAllTaken || _queue.Count == 0)
                return null;
            var waiter = _queue.Take(options.Now, out isLate);
            _taken += isLate ? 0 : 1;
            // Another thread must be able to continue with the queue, because this call may block on the disk.
            Schedule();
            return waiter;
        }
    }

    // Call this under the lock.
    private void Schedule()
    {
        if (_isScheduled || AreAllTaken || _queue.Count == 0)
            return;
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        _isScheduled = true;
    }

    private void Refuse(Waiter waiter)
    {
        if (CountsRefusals)
            options.Refusals.Count(cause);
        waiter.Outcome.SetResult(cause.Error);
    }

    private sealed class Waiter : QueuedCall
    {
        /// <summary>Setting the outcome runs the call on the same thread, so never set it under the lock.</summary>
        public TaskCompletionSource<EtcdError?> Outcome { get; } = new();
    }
}
