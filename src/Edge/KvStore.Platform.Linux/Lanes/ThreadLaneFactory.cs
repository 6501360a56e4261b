using System.Runtime.ExceptionServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Creates lanes with a thread for each. While that thread is parked, a thread that posts may run the lane. Create and
/// dispose it on the same thread.
/// </summary>
public sealed class ThreadLaneFactory : ILaneFactory, IDisposable
{
    /// <summary>
    /// A sender runs a batch itself if that takes at most this long: about twice the 20 µs of processor time that
    /// waking a thread costs.
    /// </summary>
    private static readonly TimeSpan _defaultBriefRun = TimeSpan.FromMicroseconds(50);

    /// <summary>
    /// A sender runs a disk-bound batch itself if that takes at most this long; waiting leaves the processor
    /// to others. It allows several syncs of a solid-state disk (0.1 to 0.3 ms), but not one of a spinning disk (10
    /// ms), for which a pool thread should not wait.
    /// </summary>
    private static readonly TimeSpan _defaultBriefWait = TimeSpan.FromMilliseconds(1);

    /// <summary>The precision of timers.</summary>
    private static readonly TimeSpan _shortestDelay = TimeSpan.FromMilliseconds(1);

    private readonly Action<string, Exception> _onFatal;
    private readonly TimeSpan _briefRun;
    private readonly TimeSpan _briefWait;
    private readonly List<IThreadLane> _lanes = [];
    private int _started;
    private volatile bool _isEnding;

    /// <param name="onFatal">Gets the lane's name and the exception that ended it. Must stop the member.</param>
    /// <param name="briefRun">
    /// A sender may run a parked lane if the lane's last batch (with <see cref="LaneRunPolicy.AnyPoster"/>, one of the
    /// last two) took at most this long. Otherwise the sender wakes the lane's thread. Default: 50 µs, or 1 ms for
    /// <see cref="LaneRunPolicy.LoneCallers"/>.
    /// </param>
    public ThreadLaneFactory(Action<string, Exception> onFatal, TimeSpan? briefRun = null)
    {
        ArgumentNullException.ThrowIfNull(onFatal);
        _onFatal = onFatal;
        _briefRun = briefRun ?? _defaultBriefRun;
        _briefWait = briefRun ?? _defaultBriefWait;
    }

    public ILane<TMessage> Create<TMessage>(
        string name,
        int capacity,
        int batchMax,
        ILaneHandler<TMessage> handler,
        LaneRunPolicy policy
    )
    {
        var briefRun = policy == LaneRunPolicy.LoneCallers ? _briefWait : _briefRun;
        var lane = new ThreadLane<TMessage>(name, capacity, batchMax, handler, policy, briefRun, _onFatal);
        _lanes.Add(lane);
        return lane;
    }

    public void Start()
    {
        for (; _started < _lanes.Count; _started++)
            _lanes[_started].Start();
    }

    public void After(TimeSpan delay, Action act) => _ = ActAfterAsync(delay, act);

    public Action Beside(string name, Action work)
    {
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(() =>
        {
            try
            {
                work();
            }
            catch (Exception exception)
            {
                failure = ExceptionDispatchInfo.Capture(exception);
            }
        })
        {
            Name = name,
            IsBackground = true,
        };
        thread.Start();
        return () =>
        {
            thread.Join();
            failure?.Throw();
        };
    }

    private async Task ActAfterAsync(TimeSpan delay, Action act)
    {
        try
        {
            // At least one millisecond: without a delay, an action that schedules the next one would call itself
            // recursively.
            await Task.Delay(delay > _shortestDelay ? delay : _shortestDelay, TimeProvider.System)
                .ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            if (!_isEnding)
                act();
        }
        catch (Exception exception)
        {
            _onFatal("after a delay", exception);
        }
    }

    /// <summary>
    /// Refuses new messages, handles the waiting ones, and ends the threads in order of creation. A message posted
    /// concurrently may be lost.
    /// </summary>
    public void Dispose()
    {
        _isEnding = true;
        foreach (var lane in _lanes)
            lane.BeginStop();
        foreach (var lane in _lanes)
            lane.Dispose();
        _lanes.Clear();
        _started = 0;
    }
}
