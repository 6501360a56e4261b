using System.Text;

namespace KvStore.RocksDb;

internal static class OpenOptions
{
    // Every RocksDB since 6.6 can read this format, and a filter look-up needs one cache line.
    private const int TableFormatVersion = 5;
    private const int BinarySearchAndHash = 1; // rocksdb_block_based_table_data_block_index_type_binary_search_and_hash

    /// <summary>RocksDB's default.</summary>
    public const int OpeningThreadsMax = 16;

    /// <summary>
    /// Makes RocksDB start each insert where it last inserted a key with the same first byte, which identifies our
    /// logical table (ADR 0002). Revisions come in order, so they need two comparisons instead of twenty.
    /// </summary>
    private const string InsertHints = "memtable_insert_with_hint_prefix_extractor=rocksdb.FixedPrefix.1";

    /// <summary>
    /// Evicts the blocks of a deleted file from the cache; 10000 means always. By default those blocks stay cached, so
    /// each merge of table files leaves more stale index blocks in the cache.
    /// </summary>
    private const string Uncaching = "uncache_aggressiveness=10000";

    /// <summary>Lets the disk work on a table while the rest of it is still being made.</summary>
    private const string EarlyWriteback = "bytes_per_sync=1048576";

    public static OptionsHandle Create(RocksStoreOptions from, RocksCompression compression)
    {
        var threads = $"max_background_flushes={from.FlushesMax};max_background_compactions={from.MergesMax}";
        var options = CreateFrom($"{InsertHints};{Uncaching};{EarlyWriteback};{threads}");
        RocksDbNative.rocksdb_options_set_create_if_missing(options, 1);
        RocksDbNative.rocksdb_options_set_compression(options, (int)compression);
        SetMemory(options, from);
        SetLevels(options, from);
        SetHousekeeping(options, from);
        using var table = CreateTable(from);
        RocksDbNative.rocksdb_options_set_block_based_table_factory(options, table);
        return options;
    }

    /// <summary>
    /// At most one thread per table file, because RocksDB creates all of these threads, even for a new store.
    /// </summary>
    public static void SetOpeningThreads(OptionsHandle options, int tables) =>
        RocksDbNative.rocksdb_options_set_max_file_opening_threads(options, Math.Clamp(tables, 1, OpeningThreadsMax));

    /// <summary>For settings that have no function in the C API.</summary>
    private static unsafe OptionsHandle CreateFrom(string settings)
    {
        using var defaults = new OptionsHandle();
        var options = new OptionsHandle();
        nint error = 0;
        fixed (byte* text = Encoding.ASCII.GetBytes(settings + "\0"))
            RocksDbNative.rocksdb_get_options_from_string(defaults, text, options, ref error);
        ErrorString.ThrowIfSet(error);
        return options;
    }

    private static void SetMemory(OptionsHandle options, RocksStoreOptions from)
    {
        RocksDbNative.rocksdb_options_set_write_buffer_size(options, (nuint)from.WriteBufferBytes);
        RocksDbNative.rocksdb_options_set_max_write_buffer_number(options, from.WriteBuffersMax);
        // Only the Apply lane writes, so support for several writers would only cost time.
        RocksDbNative.rocksdb_options_set_allow_concurrent_memtable_write(options, 0);
        RocksDbNative.rocksdb_options_set_enable_write_thread_adaptive_yield(options, 0);
    }

    private static void SetLevels(OptionsHandle options, RocksStoreOptions from)
    {
        RocksDbNative.rocksdb_options_set_target_file_size_base(options, (ulong)from.TableFileBytes);
        RocksDbNative.rocksdb_options_set_max_bytes_for_level_base(options, (ulong)from.LevelBaseBytes);
        var waiting = WaitingTables.For(from.WriteBufferBytes, from.WaitingTablesMax, largeTables: 0);
        RocksDbNative.rocksdb_options_set_level0_file_num_compaction_trigger(options, waiting.Merged);
        RocksDbNative.rocksdb_options_set_level0_slowdown_writes_trigger(options, waiting.Slowing);
        RocksDbNative.rocksdb_options_set_level0_stop_writes_trigger(options, waiting.Stopping);
        // Derives the size of each level from the last one. So the files are only about 1.1 times as large as the data.
        RocksDbNative.rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
        // Compactions stay off until the first table is written, so that they do not slow the start; see
        // RocksOrderedStore.
        RocksDbNative.rocksdb_options_set_disable_auto_compactions(options, 1);
        // Point reads ask only for revisions that the in-memory key index lists, so they find their key. The last
        // level, with nine tenths of the keys, therefore needs no Bloom filter.
        RocksDbNative.rocksdb_options_set_optimize_filters_for_hits(options, 1);
    }

    private static void SetHousekeeping(OptionsHandle options, RocksStoreOptions from)
    {
        RocksDbNative.rocksdb_options_set_max_open_files(options, from.OpenFilesMax);
        // A background thread removes unused files, not the request that closes the last scan.
        RocksDbNative.rocksdb_options_set_avoid_unnecessary_blocking_io(options, 1);
        RocksDbNative.rocksdb_options_set_max_log_file_size(options, (nuint)from.InfoLogBytesMax);
        RocksDbNative.rocksdb_options_set_keep_log_file_num(options, (nuint)from.InfoLogFilesMax);
        // There is no statistics object, so the periodic dumps would only fill the log.
        RocksDbNative.rocksdb_options_set_stats_dump_period_sec(options, 0);
        RocksDbNative.rocksdb_options_set_stats_persist_period_sec(options, 0);
    }

    private static TableOptionsHandle CreateTable(RocksStoreOptions from)
    {
        var table = new TableOptionsHandle();
        RocksDbNative.rocksdb_block_based_options_set_format_version(table, TableFormatVersion);
        RocksDbNative.rocksdb_block_based_options_set_block_size(table, (nuint)from.BlockBytes);
        RocksDbNative.rocksdb_block_based_options_set_data_block_index_type(table, BinarySearchAndHash);
        if (from.BloomBitsPerKey > 0)
        {
            var policy = RocksDbNative.rocksdb_filterpolicy_create_bloom_full(from.BloomBitsPerKey);
            RocksDbNative.rocksdb_block_based_options_set_filter_policy(table, policy);
        }

        // Indexes and filters are stored in the block cache, so its size limits the memory of all blocks. Those of
        // level 0 stay in the cache, because every read uses them.
        RocksDbNative.rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
        RocksDbNative.rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(table, 1);
        RocksDbNative.rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
        using var own = from.SharedCache is null ? new CacheHandle(from.BlockCacheBytes) : null;
        RocksDbNative.rocksdb_block_based_options_set_block_cache(table, own ?? from.SharedCache!.Handle);
        return table;
    }
}
