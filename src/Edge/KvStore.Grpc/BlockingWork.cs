namespace KvStore.Grpc;

/// <summary>
/// Runs work that blocks or computes for long, such as a sync or a password's hash, outside the thread pool. Work never
/// waits for other work. Idle threads are reused, so a steady load starts none. At the system's limit of threads, the
/// work runs on the thread pool instead of failing. Thread-safe.
/// </summary>
internal sealed class BlockingWork : TaskScheduler
{
    /// <summary>Longer than the usual interval of probes and scrapes.</summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromSeconds(40);

    /// <summary>The tasks that idle threads have been woken for. Also the lock.</summary>
    private readonly Queue<Task> _handedOver = new();

    private int _idleThreads;

    private BlockingWork() { }

    public static TaskScheduler Scheduler { get; } = new BlockingWork();

    private static TaskCreationOptions Options =>
        TaskCreationOptions.HideScheduler | TaskCreationOptions.RunContinuationsAsynchronously;

    public static Task RunAsync(Action work, CancellationToken cancellationToken = default) =>
        Task.Factory.StartNew(work, cancellationToken, Options, Scheduler);

    public static Task<T> RunAsync<T>(Func<T> work, CancellationToken cancellationToken = default) =>
        Task.Factory.StartNew(work, cancellationToken, Options, Scheduler);

    protected override void QueueTask(Task task)
    {
        lock (_handedOver)
        {
            if (_handedOver.Count < _idleThreads)
            {
                _handedOver.Enqueue(task);
                Monitor.Pulse(_handedOver);
                return;
            }
        }

        try
        {
            new Thread(() => Work(task)) { Name = "blocking work", IsBackground = true }.UnsafeStart();
        }
        catch (OutOfMemoryException)
        {
            // This is how .NET reports the system's limit on threads.
            ThreadPool.UnsafeQueueUserWorkItem(_ => TryExecuteTask(task), state: null);
        }
    }

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task>? GetScheduledTasks() => null;

    private void Work(Task first)
    {
        TryExecuteTask(first);
        while (TryRunNext()) { }
    }

    /// <summary>Returns false if no task has come for <see cref="_idleMax"/>.</summary>
    private bool TryRunNext()
    {
        Task? next;
        lock (_handedOver)
        {
            var isWoken = true;
            _idleThreads++;
            while (!_handedOver.TryDequeue(out next) && isWoken)
                isWoken = Monitor.Wait(_handedOver, _idleMax);
            _idleThreads--;
        }

        if (next is not null)
            TryExecuteTask(next);
        return next is not null;
    }
}
