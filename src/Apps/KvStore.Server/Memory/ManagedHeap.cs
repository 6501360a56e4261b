namespace KvStore.Server;

/// <summary>Wraps the runtime's heap and collector, so that tests can replace them.</summary>
internal class ManagedHeap
{
    /// <summary>
    /// The largest heap that gets blocking collections: the heap of a 1 GiB memory budget. Such a collection took 0.4 s
    /// after connections had used 490 MiB, so on a larger heap it could outlast an election timeout. This isn't ideal:
    /// the collection takes longer if those connections are still open, or under a CPU limit (ADR 0081).
    /// </summary>
    public const long StoppedBytesMax = 640L << 20;

    /// <summary>Includes uncollected garbage.</summary>
    public virtual long UsedBytes => GC.GetTotalMemory(forceFullCollection: false);

    public virtual long FragmentedBytes => GC.GetGCMemoryInfo().FragmentedBytes;

    /// <summary>As of the last collection. Zero if the heap has no room for the runtime's report.</summary>
    public virtual long CommittedBytes
    {
        get
        {
            try
            {
                return GC.GetGCMemoryInfo().TotalCommittedBytes;
            }
            catch (OutOfMemoryException)
            {
                return 0;
            }
        }
    }

    /// <summary>Changes when a collection of the whole heap has ended.</summary>
    public virtual long LastCollection => LastFullCollection().Index;

    /// <summary>What survived the last collection of the whole heap, without large and pinned arrays.</summary>
    public virtual long SmallObjectBytes
    {
        get
        {
            var bytes = 0L;
            foreach (var generation in LastFullCollection().GenerationInfo[..(GC.MaxGeneration + 1)])
                bytes += generation.SizeAfterBytes - generation.FragmentationAfterBytes;
            return bytes;
        }
    }

    /// <summary>Starts a non-blocking collection, unless one is already running.</summary>
    public virtual void CollectInBackground() =>
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false, compacting: false);

    public virtual void Collect() =>
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: true, compacting: false);

    /// <summary>
    /// Runs a compacting collection that stops all threads, and returns how long they were stopped. Only this kind of
    /// collection releases the free space kept for small objects.
    /// </summary>
    public virtual TimeSpan Compact()
    {
        var paused = GC.GetTotalPauseDuration();
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        return GC.GetTotalPauseDuration() - paused;
    }

    private static GCMemoryInfo LastFullCollection()
    {
        var background = GC.GetGCMemoryInfo(GCKind.Background);
        var blocking = GC.GetGCMemoryInfo(GCKind.FullBlocking);
        return background.Index > blocking.Index ? background : blocking;
    }
}
