using System.Text;

namespace KvStore.RocksDb;

/// <summary>The native options with which a database and its column families are opened.</summary>
internal sealed class OpenOptions : IDisposable
{
    /// <summary>
    /// The split layout leaves RocksDB's default family empty, and gives it this order of keys. Older releases then
    /// refuse the store. Otherwise their offline tools could open that family alone, and take it for all data.
    /// </summary>
    public const string SplitComparator = "rocksdb.ReverseBytewiseComparator";

    // Every RocksDB since 6.6 can read this format, and a filter look-up needs one cache line.
    private const int TableFormatVersion = 5;
    private const int BinarySearchAndHash = 1; // rocksdb_block_based_table_data_block_index_type_binary_search_and_hash

    /// <summary>RocksDB's default.</summary>
    private const int OpeningThreadsMax = 16;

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

    /// <summary>
    /// Each flush adds about 400 bytes to the manifest, which every start and backup replays. At this size, RocksDB
    /// begins a new manifest with only the live files; its default is 1 GiB. RocksDB 11 raises the limit to six times
    /// the size of a new manifest (max_manifest_space_amp_pct), so a large store does not rewrite it at each flush.
    /// </summary>
    private const string ManifestLimit = "max_manifest_file_size=262144";

    /// <summary>With atomic flushes, a crash leaves all families at the same batch.</summary>
    private const string SeveralFamilies = "atomic_flush=true;create_missing_column_families=true";

    /// <summary>A flushed file of values moves to the last level, and is not rewritten there for its age.</summary>
    private const string ValueLevels =
        "num_levels=2;ttl=0;periodic_compaction_seconds=0;disable_auto_compactions=false";

    /// <summary>
    /// Files of values do not overlap, so they need no Bloom filter. A pinned index would stay pinned after its file
    /// has left level 0. The index has whole keys, from which the first split release estimates dead bytes.
    /// </summary>
    private const string ValueBlocks =
        "block_based_table_factory={filter_policy=nullptr;pin_l0_filter_and_index_blocks_in_cache=false;index_shortening=kNoShortening}";

    public OpenOptions(RocksStoreOptions from, FamilySizes sizes, int fileCount)
    {
        Layout = sizes.Layout;
        AllowsMissingFiles = from.AllowsMissingFiles;
        using var ownCache = from.SharedCache is null ? new CacheHandle(from.BlockCacheBytes) : null;
        var cache = ownCache ?? from.SharedCache!.Handle;
        var tables = Create(from, cache, Text(sizes.OfTables));
        if (Layout == StoreLayout.Unified)
        {
            FamilyNames = ["default"];
            OfFamilies = [tables];
        }
        else
        {
            var empty = Create(from, cache, $"{SeveralFamilies};comparator={SplitComparator}");
            var values = Create(from, cache, $"{Text(sizes.OfValues)};{ValueLevels};{ValueBlocks}");
            ValueFilter = new FilterHandle();
            RocksDbNative.rocksdb_options_set_compaction_filter(values, ValueFilter);
            FamilyNames = ["default", "tables", "values"];
            OfFamilies = [empty, tables, values];
        }

        // At most one thread per table file, because RocksDB creates all of these threads, even for a new store.
        var openingThreads = Math.Clamp(fileCount, 1, OpeningThreadsMax);
        RocksDbNative.rocksdb_options_set_max_file_opening_threads(OfDatabase, openingThreads);
    }

    public StoreLayout Layout { get; }

    public bool AllowsMissingFiles { get; }

    public string[] FamilyNames { get; }

    public OptionsHandle[] OfFamilies { get; }

    public OptionsHandle OfDatabase => OfFamilies[0];

    public OptionsHandle OfTables => OfFamilies[Layout == StoreLayout.Split ? 1 : 0];

    public OptionsHandle OfValues => OfFamilies[^1];

    public FilterHandle? ValueFilter { get; }

    public void Dispose()
    {
        foreach (var options in OfFamilies)
            options.Dispose();
        ValueFilter?.Dispose();
    }

    private static string Text((string Name, string Value)[] settings) =>
        string.Join(';', settings.Select(static setting => $"{setting.Name}={setting.Value}"));

    private static OptionsHandle Create(RocksStoreOptions from, CacheHandle cache, string settings)
    {
        using var options = new OptionsHandle();
        RocksDbNative.rocksdb_options_set_create_if_missing(options, 1);
        RocksDbNative.rocksdb_options_set_compression(options, (int)from.Compression);
        SetMemory(options, from);
        SetLevels(options);
        SetHousekeeping(options, from);
        using var table = CreateTable(from, cache);
        RocksDbNative.rocksdb_options_set_block_based_table_factory(options, table);
        // Each full memory table has a thread, so flushes that are behind get more of the disk. RocksDB still commits
        // their tables in order (db/memtable_list.cc).
        var threads = $"max_background_flushes={from.WriteBuffersMax - 1};max_background_compactions={from.MergesMax}";
        // Without these checks, RocksDB opens a store whose table files it cannot load. Reads still verify checksums.
        var checks = from.AllowsMissingFiles ? "paranoid_checks=false;" : "";
        var pacing = Text(TablePacing.Options(TablePacing.LargePieceBytes));
        return CopyWith(options, $"{checks}{InsertHints};{Uncaching};{pacing};{ManifestLimit};{threads};{settings}");
    }

    private static unsafe OptionsHandle CopyWith(OptionsHandle defaults, string settings)
    {
        var options = new OptionsHandle();
        nint error = 0;
        fixed (byte* text = Encoding.ASCII.GetBytes(settings + "\0"))
            RocksDbNative.rocksdb_get_options_from_string(defaults, text, options, ref error);
        ErrorString.ThrowIfSet(error);
        return options;
    }

    private static void SetMemory(OptionsHandle options, RocksStoreOptions from)
    {
        RocksDbNative.rocksdb_options_set_max_write_buffer_number(options, from.WriteBuffersMax);
        // Only one thread writes at a time, so support for several writers would only cost time.
        RocksDbNative.rocksdb_options_set_allow_concurrent_memtable_write(options, 0);
        RocksDbNative.rocksdb_options_set_enable_write_thread_adaptive_yield(options, 0);
    }

    private static void SetLevels(OptionsHandle options)
    {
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

    private static TableOptionsHandle CreateTable(RocksStoreOptions from, CacheHandle cache)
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
        RocksDbNative.rocksdb_block_based_options_set_block_cache(table, cache);
        return table;
    }
}
