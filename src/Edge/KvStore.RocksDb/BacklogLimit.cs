namespace KvStore.RocksDb;

/// <summary>
/// Turns a store's backlog into a limit on new writes. The limit falls by the same factor with each waiting table, so
/// a flood comes to rest at the rate that flushes and merges sustain, whatever the disk (ADR 0079).
/// </summary>
internal static class BacklogLimit
{
    /// <summary>The limit for the smallest backlog: more than a member can commit.</summary>
    private const double FirstBytesPerSecond = 256 << 20;

    /// <summary>The limit for the backlog at which RocksDB itself delays its writer.</summary>
    private const double LastBytesPerSecond = 2 << 20;

    /// <summary>A flush that keeps up ends before the next memory table is half full.</summary>
    private const double MemoryTablesUsual = 1.5;

    /// <summary>With this many full memory tables, RocksDB slows writes, or stops them if it has no more.</summary>
    private const double MemoryTablesSlowing = 3;

    /// <summary>
    /// The least number of overdue tables at which the lowest limit applies. In a small memory budget, RocksDB slows
    /// writes after fewer tables. But that many gather during any merge there, and such a merge is short.
    /// </summary>
    private const int MergeMarginMin = 8;

    /// <summary>The limit in bytes per second, or null if no work is overdue.</summary>
    /// <param name="memoryTables">The full memory tables, plus the used part of the current one.</param>
    /// <param name="tablesToMerge">The tables in level 0.</param>
    /// <param name="waiting">The thresholds for those tables.</param>
    public static long? For(double memoryTables, long tablesToMerge, WaitingTables waiting)
    {
        var ofFlushes = UsedMargin(memoryTables, MemoryTablesUsual, MemoryTablesSlowing);
        var slowing = Math.Max(waiting.Slowing, waiting.Merged + MergeMarginMin);
        var ofMerges = UsedMargin(tablesToMerge, waiting.Merged, slowing);
        var used = Math.Max(ofFlushes, ofMerges);
        if (used <= 0)
            return null;
        return (long)(FirstBytesPerSecond * Math.Pow(LastBytesPerSecond / FirstBytesPerSecond, used));
    }

    private static double UsedMargin(double tables, double usual, double slowing) =>
        Math.Min((tables - usual) / (slowing - usual), 1);
}
