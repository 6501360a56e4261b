namespace KvStore.RocksDb;

/// <summary>The result of merging a store's files.</summary>
/// <param name="Directory">The directory of the store.</param>
/// <param name="BytesBefore">Total size of its files before the merge.</param>
/// <param name="BytesAfter">Total size of its files after the merge.</param>
/// <param name="Took">Duration of the whole call.</param>
/// <param name="Problem">Why the merge failed; null if it succeeded.</param>
public readonly record struct StoreMerge(
    string Directory,
    long BytesBefore,
    long BytesAfter,
    TimeSpan Took,
    string? Problem
);
