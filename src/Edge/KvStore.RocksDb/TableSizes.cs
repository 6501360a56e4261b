using System.Globalization;
using System.Numerics;

namespace KvStore.RocksDb;

/// <summary>
/// The sizes of a store's memory tables and of its new files. They grow with the store: large tables pay off only where merging the files
/// is expensive, and a small store should not hold more in memory than on disk (ADR 0044).
/// </summary>
internal readonly record struct TableSizes(long WriteBufferBytes, long TableFileBytes)
{
    /// <summary>A table is between an eighth and a sixteenth of the store. Four tables are merged at once, into files of the same size.</summary>
    private const int StoreShare = 8;

    public static TableSizes For(long fileBytes, RocksStoreOptions options)
    {
        if (options.FirstTableBytes is not { } first)
            return new TableSizes(options.WriteBufferBytes, options.TableFileBytes);
        var step = Math.Max(first, 1L << BitOperations.Log2((ulong)(fileBytes / StoreShare)));
        return new TableSizes(Math.Min(step, options.WriteBufferBytes), Math.Min(step, options.TableFileBytes));
    }

    /// <summary>RocksDB writes and syncs its file of options for each of the two.</summary>
    public void ApplyTo(DatabaseHandle database)
    {
        database.SetOption("write_buffer_size\0"u8, Text(WriteBufferBytes));
        database.SetOption("target_file_size_base\0"u8, Text(TableFileBytes));
    }

    private static byte[] Text(long number) => System.Text.Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture) + '\0');
}
