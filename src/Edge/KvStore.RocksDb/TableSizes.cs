using System.Globalization;
using System.Numerics;

namespace KvStore.RocksDb;

/// <summary>
/// The sizes of a store's memory tables and of its new files. They grow with the store: large tables pay off only where merging the files
/// is expensive, and a small store should not hold more in memory than on disk (ADR 0044).
/// </summary>
internal readonly record struct TableSizes(long WriteBufferBytes, long TableFileBytes)
{
    /// <summary>A table is between an eighth and a sixteenth of the store. Tables are merged into files of the same size.</summary>
    private const int StoreShare = 8;

    public static TableSizes For(long fileBytes, RocksStoreOptions options)
    {
        if (options.FirstTableBytes is not { } first)
            return new TableSizes(options.WriteBufferBytes, options.TableFileBytes);
        var step = Math.Max(first, 1L << BitOperations.Log2((ulong)(fileBytes / StoreShare)));
        return new TableSizes(Math.Min(step, options.WriteBufferBytes), Math.Min(step, options.TableFileBytes));
    }

    /// <summary>In one call, because RocksDB writes and syncs its file of options for each.</summary>
    public void ApplyTo(DatabaseHandle database, WaitingTables waiting)
    {
        database.SetOptions(
            ("write_buffer_size", Text(WriteBufferBytes)),
            ("target_file_size_base", Text(TableFileBytes)),
            ("level0_file_num_compaction_trigger", Text(waiting.Merged)),
            ("level0_slowdown_writes_trigger", Text(waiting.Slowing)),
            ("level0_stop_writes_trigger", Text(waiting.Stopping)));
    }

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
}
