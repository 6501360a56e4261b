namespace KvStore.RocksDb;

/// <summary>How a store keeps its tables in RocksDB. Only a copy of a store can have another layout.</summary>
public enum StoreLayout
{
    /// <summary>All tables share one column family (ADR 0002). Every release reads this layout.</summary>
    Unified,

    /// <summary>The values have a column family of their own, which is never merged by level (ADR 0080).</summary>
    Split,
}
