using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using System.Threading.Channels;
using KvStore.Platform;

namespace KvStore.TestServer;

/// <summary>
/// Runs all lanes (message loops) of a member in one thread-pool task. Without a disk, no lane blocks, so none needs a
/// thread. When all lanes are empty, every earlier message has taken full effect.
/// </summary>
internal sealed class PooledLanes : ILaneFactory
{
    private readonly List<Func<bool>> _lanes = [];
    private readonly ConcurrentQueue<TaskCompletionSource> _idleWaiters = new();
    private readonly Channel<bool> _wakes = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite }
    );

    /// <summary>Completes after <see cref="Stop"/>, or fails with the exception of a message loop.</summary>
    public Task Ended { get; private set; } = Task.CompletedTask;

    public ILane<TMessage> Create<TMessage>(
        string name,
        int capacity,
        int batchMax,
        ILaneHandler<TMessage> handler,
        LaneRunPolicy policy
    )
    {
        var lane = new Lane<TMessage>(_wakes.Writer, capacity, batchMax, handler);
        _lanes.Add(lane.TryHandleBatch);
        return lane;
    }

    public void Start() => Ended = Task.Run(RunAsync);

    public void After(TimeSpan delay, Action act) => _ = ActAfterAsync(delay, act);

    /// <summary>
    /// Runs the work synchronously instead of in parallel, because the in-memory disk is not thread-safe.
    /// </summary>
    public Action Beside(string name, Action work)
    {
        work();
        return static () => { };
    }

    /// <summary>Waits until all message queues are empty. Rethrows the exception of a failed message loop.</summary>
    public Task UntilIdleAsync()
    {
        var idle = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _idleWaiters.Enqueue(idle);
        _wakes.Writer.TryWrite(true);
        return Task.WhenAny(idle.Task, Ended).Unwrap();
    }

    /// <summary>Ends the message loops once the queued messages are handled. Later messages are lost.</summary>
    public void Stop() => _wakes.Writer.TryComplete();

    private async Task RunAsync()
    {
        await foreach (var _ in _wakes.Reader.ReadAllAsync().ConfigureAwait(false))
        {
            // Release only the waiters that are queued now: this iteration may miss a later waiter's message. That
            // waiter wakes the loop again.
            var waiters = _idleWaiters.Count;
            HandleAll();
            for (; waiters > 0 && _idleWaiters.TryDequeue(out var idle); waiters--)
                idle.SetResult();
        }
    }

    private void HandleAll()
    {
        for (var isBusy = true; isBusy; )
        {
            isBusy = false;
            foreach (var tryHandleBatch in _lanes)
                isBusy |= tryHandleBatch();
        }
    }

    private async Task ActAfterAsync(TimeSpan delay, Action act)
    {
        await Task.Delay(delay).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        if (!Ended.IsCompleted)
            act();
    }

    private sealed class Lane<TMessage>(
        ChannelWriter<bool> wakes,
        int capacity,
        int batchMax,
        ILaneHandler<TMessage> handler
    ) : ILane<TMessage>
    {
        private readonly Channel<TMessage> _inbox = Channel.CreateBounded<TMessage>(capacity);
        private readonly List<TMessage> _batch = [];

        public bool TryPost(TMessage message, PostingThread poster)
        {
            var isPosted = _inbox.Writer.TryWrite(message);
            wakes.TryWrite(true);
            return isPosted;
        }

        public bool TryHandleBatch()
        {
            while (_batch.Count < batchMax && _inbox.Reader.TryRead(out var message))
                _batch.Add(message);
            if (_batch.Count == 0)
                return false;
            handler.Handle(CollectionsMarshal.AsSpan(_batch));
            _batch.Clear();
            return true;
        }
    }
}
