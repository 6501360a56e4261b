namespace KvStore.Api;

/// <summary>
/// The permit of a large list that has begun. Only a few lists run at once, because in a flood all would otherwise
/// share the member, and all time out. The permit is returned as soon as the member has no work queued: the list then
/// waits for its client, and must keep no other list waiting. Thread-safe.
/// </summary>
internal sealed class ListPermit : IDisposable
{
    /// <summary>A smaller list needs no permit, because it ends after a few turns.</summary>
    public const int BytesMin = 1 << 20;

    private static readonly TimeSpan _checkInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// The longest time for which a list holds its permit. The next list then has most of etcdctl's timeout of 5 s
    /// left.
    /// </summary>
    private static readonly TimeSpan _holdMax = TimeSpan.FromSeconds(2);

    private readonly ITimer? _checks;
    private FairPermits? _permits;

    /// <summary>Takes ownership of one of the permits.</summary>
    public ListPermit(FairPermits permits, TimeProvider time)
    {
        _permits = permits;
        var began = time.GetTimestamp();
        _checks = time.CreateTimer(Check, state: null, _checkInterval, _checkInterval);

        void Check(object? state)
        {
            if (ThreadPool.PendingWorkItemCount == 0 || time.GetElapsedTime(began) >= _holdMax)
                Dispose();
        }
    }

    public void Dispose()
    {
        _checks?.Dispose();
        Interlocked.Exchange(ref _permits, null)?.Release();
    }
}
