using System.Globalization;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>Reads a store's backlog from RocksDB's properties (db/internal_stats.cc). Any thread.</summary>
internal static class BacklogProperties
{
    private const string StallLabel = "Cumulative stall: ";

    public static long TablesToFlush(DatabaseHandle database) =>
        database.Property("rocksdb.num-immutable-mem-table\0"u8);

    public static long TablesToMerge(DatabaseHandle database) =>
        long.Parse(database.TextProperty("rocksdb.num-files-at-level0\0"u8), CultureInfo.InvariantCulture);

    public static StoreBacklog Read(DatabaseHandle database) =>
        new(
            TablesToFlush: TablesToFlush(database),
            TablesToMerge: TablesToMerge(database),
            BytesToMerge: database.Property("rocksdb.estimate-pending-compaction-bytes\0"u8),
            WriteDelay: StallOf(database.TextProperty("rocksdb.dbstats\0"u8))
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
}
