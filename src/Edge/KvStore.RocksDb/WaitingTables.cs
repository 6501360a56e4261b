namespace KvStore.RocksDb;

/// <summary>
/// The numbers of unmerged tables in RocksDB's level 0 at which a merge begins, RocksDB slows its writer, and stops it
/// (ADR 0044).
/// </summary>
internal readonly record struct WaitingTables(int Merged, int Slowing, int Stopping)
{
    /// <summary>
    /// Level 0 is merged when it reaches this size: four full-size tables. Merges are costly: each rewrites the per-key
    /// records, and in a small store all data. Merging after every four tables of 4 MiB took a tenth of the processor
    /// time at full load.
    /// </summary>
    private const long MergedBytes = 256L << 20;

    /// <summary>RocksDB's default.</summary>
    private const int MergedMin = 4;

    /// <summary>
    /// A merge begins at this many tables at the latest, because each read checks every waiting table's Bloom filter.
    /// </summary>
    private const int MergedMax = 12;

    /// <summary>
    /// Writes stop at 32 tables above the merge threshold, as by RocksDB's default, so they go on during a long merge.
    /// RocksDB slows them only shortly before, because the <see cref="BacklogLimit"/> should act first.
    /// If many recent tables (<paramref name="largeTables"/>) have large values, writes stop at
    /// <paramref name="tablesMax"/> tables at the latest (<see cref="RocksStoreOptions.WaitingTablesMax"/>).
    /// <paramref name="tableBytes"/> is the size of a memory table.
    /// </summary>
    public static WaitingTables For(long tableBytes, int tablesMax, int largeTables)
    {
        var merged = Math.Min((int)Math.Clamp(MergedBytes / tableBytes, MergedMin, MergedMax), tablesMax / 2);
        var stopping = Math.Min(merged + 32, largeTables >= tablesMax / 2 ? tablesMax : int.MaxValue);
        return new WaitingTables(merged, Math.Min(merged + 28, stopping - 1), stopping);
    }
}
