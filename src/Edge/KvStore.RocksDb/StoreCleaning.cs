namespace KvStore.RocksDb;

/// <summary>
/// What came of an attempt to rewrite some files of values. <paramref name="Problem"/> is null if they were rewritten.
/// </summary>
public readonly record struct StoreCleaning(CleaningResult Result, string? Problem);

public enum CleaningResult
{
    Done,

    /// <summary>The disk has no room for the new files.</summary>
    Postponed,
    Failed,
}
