namespace KvStore.Server;

/// <summary>
/// The memory of a member, and its largest parts, in bytes (docs/concepts/sizing.md). <see cref="MemoryShares"/>
/// divides <see cref="WorkBytes"/> further.
/// </summary>
internal sealed record MemoryBudget
{
    public const long Mebi = 1L << 20;

    /// <summary>
    /// The smallest memory budget with which a cluster can store some keys and replicate a request of etcd's largest
    /// size.
    /// </summary>
    public const long BytesMin = 64 * Mebi;

    /// <summary>
    /// The most memory set aside for code, stacks, TLS, internal data of .NET and RocksDB, and freed memory that the C
    /// library keeps.
    /// </summary>
    private const long OutsideBytesMax = 192 * Mebi;

    /// <summary>
    /// A larger cache would take memory from the system's file cache, which holds the same blocks, compressed.
    /// </summary>
    private const long BlockCacheBytesMax = 1024 * Mebi;

    /// <summary>The heap of a member without keys and clients.</summary>
    private const long IdleHeapBytes = 8 * Mebi;

    /// <summary>More memory for new writes would only prolong the replay of the log after a crash.</summary>
    private const long WriteShareBytesMax = 192 * Mebi;

    public required long Bytes { get; init; }

    /// <summary>
    /// False if <see cref="Bytes"/> is the machine's whole memory. The runtime then sizes the heap itself.
    /// </summary>
    public required bool IsLimited { get; init; }

    public bool HasArchive { get; init; }

    /// <summary>
    /// True for a budget so small that a few stored values of the maximum size take much of it. The member then gives
    /// up speed to save memory.
    /// </summary>
    public bool IsSmall => Bytes <= 256 * Mebi;

    /// <summary>
    /// RocksDB's block cache. A small budget uses only half its share, because it has no other room for the gaps that
    /// blocks leave in the C heap.
    /// </summary>
    public long BlockCacheBytes => IsSmall ? CacheShareBytes / 2 : CacheShareBytes;

    /// <summary>
    /// The number of RocksDB's memtables. With four, writes slow down before they stop (ADR 0079). A small budget has
    /// three, because one large value can overfill each small memtable by half. Its write stops are short anyway,
    /// because a small memtable is flushed quickly.
    /// </summary>
    public int WriteBuffers => IsSmall ? 3 : 4;

    /// <summary>The size of each RocksDB memtable.</summary>
    public long WriteBufferBytes => WriteShareBytes / WriteBuffers;

    public long HeapBytes => Bytes - CacheShareBytes - WriteShareBytes - Math.Min(Bytes / 16 * 3, OutsideBytesMax);

    /// <summary>
    /// The hard limit of the .NET heap. The heap may briefly borrow from the budget's other shares, because closed
    /// connections free their memory late while a flood of clients continues (ADR 0048).
    /// </summary>
    public long HeapBytesMax => HeapBytes + Math.Min(Bytes / 32 * 3, 24 * Mebi);

    /// <summary>
    /// The limit for the process's anonymous memory. The rest is for the program's code and kernel data.
    /// </summary>
    public long OwnBytesMax => Bytes - Math.Min(Bytes / 4, 64 * Mebi);

    /// <summary>
    /// The heap for the key index and the leases: a third of a small heap, and nearly two thirds of a large one.
    /// </summary>
    public long KeyBytes => Math.Max(HeapBytes / 3, (HeapBytes - (128 * Mebi)) / 3 * 2);

    /// <summary>The heap for work in flight: data held only while clients or other members wait for it.</summary>
    public long WorkBytes => HeapBytes - KeyBytes - IdleHeapBytes - ArchiveBytes;

    private long CacheShareBytes => Math.Min(Bytes / 8, BlockCacheBytesMax);

    private long WriteShareBytes => Math.Min(Bytes / 32 * 3, WriteShareBytesMax);

    /// <summary>The memory for the archive's queue and its other buffers.</summary>
    private long ArchiveBytes => HasArchive ? this.ArchiveRingBytes() * 3L / 2 : 0;

    /// <summary>
    /// The memory budget of this process. The container's limit is derived from the heap limit, which .NET sets to
    /// three quarters of the cgroup limit (v1 or v2), or takes from the environment. Limits above a cgroup namespace
    /// are invisible.
    /// </summary>
    public static MemoryBudget OfProcess(long flagBytes)
    {
        var available = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        var isLimited = GC.GetConfigurationVariables().GetValueOrDefault("GCHeapHardLimit") is long and not 0;
        return Of(flagBytes, isLimited ? (available + 2) / 3 * 4 : null, available);
    }

    /// <param name="flagBytes">The value of --memory-bytes; 0 if it is not set.</param>
    /// <param name="containerBytes">
    /// The limit of the container; null if there is none. The flag cannot raise it.
    /// </param>
    /// <param name="machineBytes">The memory of the machine.</param>
    /// <exception cref="ConfigurationException">The flag is too low for a member.</exception>
    public static MemoryBudget Of(long flagBytes, long? containerBytes, long machineBytes)
    {
        if (flagBytes is not 0 and < BytesMin)
            throw new ConfigurationException($"--memory-bytes must be 0 or at least {BytesMin} (set to {flagBytes})");
        var limit = flagBytes == 0 ? containerBytes : Math.Min(flagBytes, containerBytes ?? flagBytes);
        return new MemoryBudget
        {
            Bytes = Math.Max(limit ?? machineBytes, BytesMin / 2),
            IsLimited = limit is not null,
        };
    }
}
