using System.Globalization;

namespace KvStore.RocksDb;

/// <summary>The options of each column family that change while a store is open.</summary>
/// <param name="Layout">The store's layout.</param>
/// <param name="Tables">The sizes for the store's present size.</param>
/// <param name="Waiting">The thresholds of level 0.</param>
/// <param name="BufferBytesMax">The limit for one memory table of each family together.</param>
internal sealed record FamilySizes(StoreLayout Layout, TableSizes Tables, WaitingTables Waiting, long BufferBytesMax)
{
    /// <summary>
    /// The values' share of the memory for new writes. A put of 256 bytes adds about three times as much to the values
    /// as to the other tables.
    /// </summary>
    private const double ValuesShare = 0.75;

    public long TablesBufferBytes => BufferBytes(1 - ValuesShare);

    public long ValuesBufferBytes => BufferBytes(ValuesShare);

    public (string Name, string Value)[] OfTables => Options(TablesBufferBytes, Waiting.Merged);

    /// <summary>A file of values leaves level 0 at once, because that needs no merge.</summary>
    public (string Name, string Value)[] OfValues => Options(ValuesBufferBytes, mergedTables: 1);

    /// <summary>Makes one call for each family, because RocksDB writes and syncs its options file each time.</summary>
    public void ApplyTo(DatabaseHandle database)
    {
        database.Tables.SetOptions(OfTables);
        if (Layout == StoreLayout.Split)
            database.Values.SetOptions(OfValues);
    }

    private long BufferBytes(double share) =>
        Layout == StoreLayout.Split
            ? Math.Min(Tables.WriteBufferBytes, (long)(BufferBytesMax * share))
            : Tables.WriteBufferBytes;

    private (string Name, string Value)[] Options(long bufferBytes, int mergedTables) =>
        [
            ("write_buffer_size", Text(bufferBytes)),
            ("target_file_size_base", Text(Tables.TableFileBytes)),
            ("max_bytes_for_level_base", Text(Tables.LevelBaseBytes)),
            ("level0_file_num_compaction_trigger", Text(mergedTables)),
            ("level0_slowdown_writes_trigger", Text(Waiting.Slowing)),
            ("level0_stop_writes_trigger", Text(Waiting.Stopping)),
        ];

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
}
