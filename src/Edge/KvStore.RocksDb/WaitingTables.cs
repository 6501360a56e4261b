namespace KvStore.RocksDb;

/// <summary>Thresholds for the number of unmerged tables in RocksDB's level 0 (ADR 0044).</summary>
/// <param name="Merged">At this many, a merge begins.</param>
/// <param name="Slowing">At this many, writes slow down.</param>
/// <param name="Stopping">At this many, writes wait for the merge.</param>
internal readonly record struct WaitingTables(int Merged, int Slowing, int Stopping)
{
    /// <summary>
    /// A merge waits for this many bytes: four full-size tables. Each merge rewrites the rows of all keys, and all of a
    /// small store. Merging every four tables of 4 MiB took a tenth of the processor time at full load.
    /// </summary>
    private const long MergedBytes = 256L << 20;

    /// <summary>RocksDB's default.</summary>
    private const int MergedMin = 4;

    /// <summary>
    /// No more tables wait than this, because each read checks the Bloom filter of every waiting table.
    /// </summary>
    private const int MergedMax = 12;

    /// <summary>
    /// As by RocksDB's default, writes slow down 16 tables and stop 32 tables after the merge threshold, so that they
    /// go on during a long merge. With many large values, they stop earlier.
    /// </summary>
    /// <param name="tableBytes">The size of a memory table.</param>
    /// <param name="tablesMax">See <see cref="RocksStoreOptions.WaitingTablesMax"/>.</param>
    /// <param name="largeTables">How many of the recent tables have large values.</param>
    public static WaitingTables For(long tableBytes, int tablesMax, int largeTables)
    {
        var merged = Math.Min((int)Math.Clamp(MergedBytes / tableBytes, MergedMin, MergedMax), tablesMax / 2);
        var stopping = Math.Min(merged + 32, largeTables >= tablesMax / 2 ? tablesMax : int.MaxValue);
        return new WaitingTables(merged, Math.Min(merged + 16, stopping - 1), stopping);
    }
}
