namespace KvStore.Api;

/// <summary>
/// The permit of a large list that has begun. Only a few lists run at once, because in a flood all would otherwise
/// share the member, and all time out. A list that pauses or lasts long, as for a slow client, continues without its
/// permit, so that it keeps no other list waiting. Thread-safe.
/// </summary>
internal sealed class ListPermit : IDisposable
{
    /// <summary>A smaller list needs no permit, because it ends after a few turns.</summary>
    public const int BytesMin = 1 << 20;

    /// <summary>A larger list counts as this much, or it would wait until other clients have read as much.</summary>
    public const int CostMax = 16 << 20;

    /// <summary>The longest time between two pieces. A client in the same site needs a few milliseconds.</summary>
    private static readonly TimeSpan _pauseMax = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest time with a permit. The next list then has most of etcdctl's 5 s left.</summary>
    private static readonly TimeSpan _holdMax = TimeSpan.FromSeconds(2);

    private readonly TimeProvider _time;
    private readonly long _began;
    private readonly ITimer _pause;
    private FairPermits? _permits;

    /// <summary>Takes ownership of one of the permits.</summary>
    public ListPermit(FairPermits permits, TimeProvider time)
    {
        _permits = permits;
        _time = time;
        _began = time.GetTimestamp();
        _pause = time.CreateTimer(
            static self => ((ListPermit)self!).Release(),
            this,
            _pauseMax,
            Timeout.InfiniteTimeSpan
        );
    }

    public void OnProgress()
    {
        if (_time.GetElapsedTime(_began) < _holdMax)
            _pause.Change(_pauseMax, Timeout.InfiniteTimeSpan);
    }

    public void Dispose()
    {
        _pause.Dispose();
        Release();
    }

    private void Release() => Interlocked.Exchange(ref _permits, null)?.Release();
}
