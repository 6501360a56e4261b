namespace KvStore.Server;

/// <summary>The runtime's heap and its collector. Tests replace them.</summary>
internal class ManagedHeap
{
    /// <summary>
    /// The largest heap that the member collects while all threads stop: that of a budget of 1 GiB. Such a collection
    /// took 0.4 s after 490 MiB of connections, so a larger one could outlast an election timeout.
    /// </summary>
    public const long StoppedBytesMax = 640L << 20;

    /// <summary>With garbage.</summary>
    public virtual long UsedBytes => GC.GetTotalMemory(forceFullCollection: false);

    public virtual long FragmentedBytes => GC.GetGCMemoryInfo().FragmentedBytes;

    public virtual long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    /// <summary>Changes when a collection of the whole heap has ended.</summary>
    public virtual long LastCollection =>
        Math.Max(GC.GetGCMemoryInfo(GCKind.Background).Index, GC.GetGCMemoryInfo(GCKind.FullBlocking).Index);

    /// <summary>Begins a collection while all threads go on, unless one is under way.</summary>
    public virtual void CollectInBackground() =>
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false, compacting: false);

    /// <summary>Stops all threads.</summary>
    public virtual void Collect() =>
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: true, compacting: false);

    /// <summary>
    /// Stops all threads, and returns for how long. Only this kind also gives up the free space that is kept for small
    /// objects.
    /// </summary>
    public virtual TimeSpan Compact()
    {
        var paused = GC.GetTotalPauseDuration();
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        return GC.GetTotalPauseDuration() - paused;
    }
}
