namespace KvStore.Simulation;

public sealed record SimulatedStoreOptions
{
    /// <summary>
    /// The maximum number of unflushed batches. Beyond it the oldest batch becomes durable, as when RocksDB flushes a
    /// full memtable. Each batch holds a version of the map, so this also bounds the memory of a long run.
    /// </summary>
    public int UnflushedBatchesMax { get; init; } = 256;

    /// <summary>If true, a crash loses all unflushed batches. Otherwise it keeps a random prefix of them.</summary>
    public bool LosesAllAtRisk { get; set; }

    /// <summary>
    /// Runs before each store call has any effect. It may throw to simulate a crash or a storage failure.
    /// </summary>
    public Action<StoreCall>? BeforeCall { get; set; }

    /// <summary>Hears the directory of a store whose damage has failed a call, as the real provider's does.</summary>
    public Action<string, Platform.StorageException>? ReadFailed { get; set; }

    /// <summary>Called when the scrub meets a <see cref="DamageKind.SlowSector"/>, before its read fails.</summary>
    public Action? OnSlowRead { get; set; }

    /// <summary>Called before each step of a scan, in the stores that are opened while this is set.</summary>
    public Action? BeforeScanStep { get; set; }
}
