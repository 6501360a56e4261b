namespace KvStore.RocksDb;

/// <summary>
/// The result of merging a store's files: their total size before and after, and the duration of the whole call.
/// <paramref name="Problem"/> is null if the merge succeeded.
/// </summary>
public readonly record struct StoreMerge(
    string Directory,
    long BytesBefore,
    long BytesAfter,
    TimeSpan Took,
    string? Problem
);
