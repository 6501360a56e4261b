using System.Diagnostics;
using KvStore.Grpc;

namespace KvStore.Load;

/// <summary>
/// Starts each scheduled call when it is due, even if earlier calls still run. A call waits only for an earlier write
/// of its key, an earlier list of its resource, or a permit of its API server. Its latency includes that wait. Use an
/// instance for one run.
/// </summary>
internal sealed class CallDispatcher(IReadOnlyList<SimulatedApiServer> servers, KubernetesTally tally) : IDisposable
{
    /// <summary>
    /// Concurrent calls per API server, from its default limits: 400 reading and 200 writing requests.
    /// </summary>
    private const int RunningCallsMax = 600;

    private const string NotSent = "DeadlineExceeded: not sent, because earlier calls had not ended";

    /// <summary>
    /// A call that has waited this long fails without being sent. This bounds the memory and the length of a run that
    /// overloads its cluster.
    /// </summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The scheduler sleeps at least this long, because waking for each call would cost more than the call. Calls that
    /// become due meanwhile start together.
    /// </summary>
    private static readonly TimeSpan _sleepMin = TimeSpan.FromMilliseconds(2);

    private readonly SemaphoreSlim[] _permits = [.. servers.Select(static _ => new SemaphoreSlim(RunningCallsMax))];
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();
    private readonly Dictionary<(KubernetesResource Resource, long Queue), Task> _lastInQueue = [];

    // The number of unfinished calls, plus one until the schedule has ended.
    private int _unfinished = 1;
    private Exception? _bug;

    /// <summary>Returns when all calls have ended, also after a cancellation.</summary>
    /// <param name="calls">The schedule.</param>
    /// <param name="warmUp">Calls that are due earlier are not measured.</param>
    /// <param name="onMeasuring">Called before the first measured call.</param>
    /// <param name="cancellationToken">Ends the schedule, and all calls but the writes that were sent.</param>
    public async Task RunAsync(
        IEnumerable<DueCall> calls,
        TimeSpan warmUp,
        Action onMeasuring,
        CancellationToken cancellationToken
    )
    {
        // Use a dedicated thread: it sleeps more exactly than a timer, and does not wait behind responses in the thread
        // pool's queue.
        var schedule = Task.Factory.StartNew(
            () => Follow(calls, warmUp, onMeasuring, cancellationToken),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        await schedule.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Finish();
        await _ended.Task;
        await schedule;
        cancellationToken.ThrowIfCancellationRequested();
    }

    public void Dispose()
    {
        foreach (var permits in _permits)
            permits.Dispose();
    }

    private void Follow(
        IEnumerable<DueCall> calls,
        TimeSpan warmUp,
        Action onMeasuring,
        CancellationToken cancellationToken
    )
    {
        var start = Stopwatch.GetTimestamp();
        long TimestampOf(TimeSpan at) => start + (long)(at.TotalSeconds * Stopwatch.Frequency);
        tally.MeasureFrom(TimestampOf(warmUp));
        var isMeasuring = false;
        foreach (var call in calls)
        {
            while (
                call.At - Stopwatch.GetElapsedTime(start) is { Ticks: > 0 } wait
                && !cancellationToken.IsCancellationRequested
            )
                cancellationToken.WaitHandle.WaitOne(wait > _sleepMin ? wait : _sleepMin);
            if (cancellationToken.IsCancellationRequested)
                return;
            if (!isMeasuring && call.At >= warmUp)
            {
                isMeasuring = true;
                onMeasuring();
            }

            tally.Record(Timed.OwnDelay, TimestampOf(call.At));
            Interlocked.Increment(ref _unfinished);
            _ = CallAsync(call, TimestampOf(call.At), cancellationToken);
        }
    }

    private async Task CallAsync(DueCall call, long due, CancellationToken cancellationToken)
    {
        var queue = QueueOf(call);
        var done = queue is null ? null : new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            if (queue is { } key)
                await Join(key, done!.Task);
            if (!await TrySendAsync(call, due, cancellationToken))
                tally.Failed(NameOf(call), NotSent);
        }
        catch (Exception ended)
            when (ended is GrpcException or OperationCanceledException && cancellationToken.IsCancellationRequested)
        {
            // The run was cancelled, so nothing is recorded.
        }
        catch (GrpcException failed)
        {
            tally.Failed(NameOf(call), failed);
        }
        catch (Exception bug)
        {
            _bug ??= bug;
        }
        finally
        {
            if (queue is { } key)
                Leave(key, done!);
            Finish();
        }
    }

    /// <summary>
    /// Returns false, and sends nothing, if the call has waited too long. This is not an exception, because it happens
    /// to most calls under overload, and throwing costs more than sending a call.
    /// </summary>
    private async Task<bool> TrySendAsync(DueCall call, long due, CancellationToken cancellationToken)
    {
        var permits = _permits[call.Server];
        var left = _waitMax - Stopwatch.GetElapsedTime(due);
        if (left <= TimeSpan.Zero || !await permits.WaitAsync(left, cancellationToken))
            return false;
        try
        {
            await servers[call.Server].CallAsync(call, due, cancellationToken);
            return true;
        }
        finally
        {
            permits.Release();
        }
    }

    private static string NameOf(DueCall call) => call.Kind.ToString().ToLowerInvariant();

    /// <summary>
    /// Calls with the same queue run one after the other. Writes queue by object number; lists use negative numbers,
    /// which no object has.
    /// </summary>
    private static (KubernetesResource, long)? QueueOf(DueCall call) =>
        call.Kind switch
        {
            DueKind.Put or DueKind.Delete => (call.Resource, call.Number),
            DueKind.List => (call.Resource, -1 - call.Server),
            _ => null,
        };

    /// <summary>Joins a queue, and returns the previous call to wait for.</summary>
    private Task Join((KubernetesResource, long) queue, Task done)
    {
        lock (_lock)
        {
            var before = _lastInQueue.GetValueOrDefault(queue, Task.CompletedTask);
            _lastInQueue[queue] = done;
            return before;
        }
    }

    private void Leave((KubernetesResource, long) queue, TaskCompletionSource done)
    {
        lock (_lock)
        {
            if (_lastInQueue[queue] == done.Task)
                _lastInQueue.Remove(queue);
        }

        done.SetResult();
    }

    private void Finish()
    {
        if (Interlocked.Decrement(ref _unfinished) > 0)
            return;
        if (_bug is null)
            _ended.SetResult();
        else
            _ended.SetException(_bug);
    }
}
