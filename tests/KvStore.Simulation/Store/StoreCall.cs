namespace KvStore.Simulation;

/// <summary>The points in a simulated store at which a crash or a failure can be injected.</summary>
public enum StoreCall
{
    Open,
    Write,
    Flush,

    /// <summary>The flush has made all writes durable, but has not yet returned.</summary>
    FlushReturning,

    Checkpoint,
    Destroy,
}
