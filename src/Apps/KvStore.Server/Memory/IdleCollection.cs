namespace KvStore.Server;

/// <summary>
/// Collects the garbage that a load has left. Only a compaction returns all free memory to the system, but it stops all
/// threads. That memory is not worth an election, so the heap is compacted only if that is quick.
/// </summary>
internal static class IdleCollection
{
    /// <summary>
    /// A compaction took 4.6 ms of processor time for each mebibyte of live small objects, with 50,000 watch streams.
    /// So this size stops a member with half a processor for under half of the default election timeout.
    /// </summary>
    private const long SmallObjectBytesMax = 48L << 20;

    /// <summary>If the background collection has not ended after this many polls, the heap is not compacted.</summary>
    private const int PollsMax = 300;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(100);

    public static async Task RunAsync(ManagedHeap heap, CancellationToken stopping)
    {
        if (heap.UsedBytes > ManagedHeap.StoppedBytesMax)
            heap.CollectInBackground();
        else if (heap.UsedBytes <= SmallObjectBytesMax || await FewObjectsSurviveAsync(heap, stopping))
            heap.Compact();
    }

    /// <summary>Runs a background collection, because only a collection can tell live objects from garbage.</summary>
    private static async Task<bool> FewObjectsSurviveAsync(ManagedHeap heap, CancellationToken stopping)
    {
        var before = heap.LastCollection;
        heap.CollectInBackground();
        for (var poll = 0; poll < PollsMax; poll++)
        {
            if (heap.LastCollection != before)
                return heap.SmallObjectBytes <= SmallObjectBytesMax;
            await Task.Delay(_pollInterval, stopping);
        }

        return false;
    }
}
