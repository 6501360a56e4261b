using System.Globalization;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>Reads a store's backlog from RocksDB's properties (db/internal_stats.cc). Any thread.</summary>
internal static class BacklogProperties
{
    private const string StallLabel = "Cumulative stall: ";

    /// <summary>The full memory tables of a family, plus the used part of its current one.</summary>
    public static double MemoryTables(ColumnFamily family, long bufferBytes)
    {
        var currentBytes = family.Property("rocksdb.cur-size-active-mem-table\0"u8);
        return TablesToFlush(family) + Math.Min((double)currentBytes / bufferBytes, 1);
    }

    public static long TablesToMerge(ColumnFamily family) =>
        long.Parse(family.TextProperty("rocksdb.num-files-at-level0\0"u8), CultureInfo.InvariantCulture);

    public static StoreBacklog Read(DatabaseHandle database) =>
        new(
            TablesToFlush: database.Families.Max(TablesToFlush),
            TablesToMerge: database.Families.Max(TablesToMerge),
            BytesToMerge: database.Tables.Property("rocksdb.estimate-pending-compaction-bytes\0"u8),
            WriteDelay: StallOf(database.Statistics)
        );

    /// <summary>
    /// Parses "Cumulative stall: 00:01:2.345 H:M:S"; zero if a library words it otherwise. The C API gives this time as
    /// a number only with a statistics object, which would slow every read and write.
    /// </summary>
    internal static TimeSpan StallOf(string statistics)
    {
        if (statistics.Split(StallLabel) is not [_, var rest])
            return TimeSpan.Zero;
        var seconds = 0.0;
        foreach (var part in rest.Split(' ')[0].Split(':'))
        {
            if (!double.TryParse(part, CultureInfo.InvariantCulture, out var number))
                return TimeSpan.Zero;
            seconds = (seconds * 60) + number;
        }

        return TimeSpan.FromSeconds(seconds);
    }

    private static long TablesToFlush(ColumnFamily family) => family.Property("rocksdb.num-immutable-mem-table\0"u8);
}
