namespace KvStore.Simulation;

public sealed record SimulatedStoreOptions
{
    /// <summary>
    /// Batches that may be at risk; beyond it the oldest becomes durable, as when RocksDB flushes a full memory table
    /// by itself. Each holds a picture of the map, so this also bounds the memory of a long run.
    /// </summary>
    public int UnflushedBatchesMax { get; init; } = 256;

    /// <summary>False: a crash keeps a random number of the batches at risk.</summary>
    public bool LosesAllAtRisk { get; set; }

    /// <summary>
    /// Called before the call does anything. Its exception reaches the caller: a crash, or a storage failure that
    /// changed nothing.
    /// </summary>
    public Action<StoreCall>? BeforeCall { get; set; }

    /// <summary>Called before each step of a scan, in the stores that are opened while this is set.</summary>
    public Action? BeforeScanStep { get; set; }
}
