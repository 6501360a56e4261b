namespace KvStore.Platform.Linux;

/// <summary>
/// The lanes that the current thread must run because it posted to them while their own threads were parked. If a lane
/// posts to another one, that one runs after it, not within it. So no lane waits in the middle of a batch, and the
/// stack does not grow.
/// </summary>
internal sealed class LaneRuns
{
    /// <summary>
    /// A put needs six runs (Consensus, Log, Consensus, Apply, Watch, Consensus). Further runs are left to the lanes'
    /// own threads, because the caller of this thread is waiting, too.
    /// </summary>
    private const int RunsMax = 8;

    [ThreadStatic]
    private static LaneRuns? _ofThisThread;

    private readonly Queue<IThreadLane> _taken = new(RunsMax);

    // A taken lane that may wait for a file. It runs after the others, and there is only one, so no taken lane waits
    // behind it.
    private IThreadLane? _takenLast;
    private IThreadLane? _running;
    private PostingThread _poster;
    private bool _isOfLane;

    public static LaneRuns OfThisThread => _ofThisThread ??= new LaneRuns();

    /// <summary>
    /// Runs the lane now, or after the lane that this thread is already running. False if the lane's own thread must
    /// run it: no other thread can run a lane that was taken, so it must not wait behind long work.
    /// </summary>
    public bool TryAdd(IThreadLane lane, LaneRunPolicy policy, PostingThread poster)
    {
        if (_running is null)
            _poster = poster;
        var mayWait = policy != LaneRunPolicy.AnyPoster;
        if (!MayRun(policy) || _running is { PostsLast: false } || (mayWait && _takenLast is not null))
            return false;
        if (mayWait)
            _takenLast = lane;
        else
            _taken.Enqueue(lane);
        if (_running is null)
            RunTaken(null);
        return true;
    }

    /// <summary>Makes this the lane's own thread. Lanes that it takes wait until <see cref="RunTaken"/>.</summary>
    public void BelongTo(IThreadLane lane)
    {
        _running = lane;
        _isOfLane = true;
    }

    /// <summary>
    /// Runs the taken lanes. As soon as the thread's own lane has a message, wakes the threads of the others instead.
    /// </summary>
    public void RunTaken(IThreadLane? own)
    {
        for (var runs = 0; TakeNext() is { } lane; runs++)
        {
            if (runs < RunsMax && own is not { HasNext: true })
            {
                _running = lane;
                lane.RunHere(own);
            }
            else
            {
                lane.Wake();
            }
        }

        _running = own;
    }

    private IThreadLane? TakeNext()
    {
        if (!_taken.TryDequeue(out var lane))
        {
            lane = _takenLast;
            _takenLast = null;
        }
        return lane;
    }

    private bool MayRun(LaneRunPolicy policy) =>
        policy switch
        {
            LaneRunPolicy.AnyPoster => true,
            LaneRunPolicy.Callers or LaneRunPolicy.LoneCallers => !_isOfLane && _poster == PostingThread.Caller,
            _ => false,
        };
}
