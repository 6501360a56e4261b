namespace KvStore.RocksDb;

/// <summary>How many written memory tables wait for their merge, in RocksDB's level 0 (ADR 0044).</summary>
/// <param name="Merged">With so many, a merge begins.</param>
/// <param name="Slowing">With so many, writes slow down.</param>
/// <param name="Stopping">With so many, writes wait for the merge.</param>
internal readonly record struct WaitingTables(int Merged, int Slowing, int Stopping)
{
    /// <summary>
    /// Four tables of the full size. Each merge rewrites the rows of all keys, and a small store as a whole. With four
    /// tables of 4 MiB, that took a tenth of the processor time at full load.
    /// </summary>
    private const long MergedBytes = 256L << 20;

    /// <summary>RocksDB's default.</summary>
    private const int MergedMin = 4;

    /// <summary>A read asks the filter of each waiting table.</summary>
    private const int MergedMax = 12;

    /// <summary>
    /// As by default, 16 and 32 further tables may wait, which lets writes go on during a long merge. Large values
    /// forbid that.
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
