using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

[assembly: DisableRuntimeMarshalling]

namespace KvStore.RocksDb;

/// <summary>
/// The used functions of RocksDB's C API, named and ordered as in rocksdb/c.h (7.8.3). Every <c>errptr</c> must point
/// to zero before the call; pass it to <see cref="ErrorString"/> afterwards.
/// </summary>
internal static unsafe partial class RocksDbNative
{
    private const string Library = RocksLibrary.Name;

    // An explicit static constructor runs just before the first call of a function in this class. So the library is
    // searched only then.
    static RocksDbNative() => NativeLibrary.SetDllImportResolver(typeof(RocksDbNative).Assembly, RocksLibrary.Resolve);

    /* DB operations */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_checkpoint_object_create(DatabaseHandle db, ref nint errptr);

    [LibraryImport(Library)]
    internal static partial void rocksdb_checkpoint_create(
        CheckpointHandle checkpoint,
        byte* checkpoint_dir,
        ulong log_size_for_flush,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_checkpoint_object_destroy(nint checkpoint);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_open_column_families(
        OptionsHandle options,
        byte* name,
        int num_column_families,
        byte** column_family_names,
        nint* column_family_options,
        nint* column_family_handles,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial nint rocksdb_open_for_read_only_column_families(
        OptionsHandle options,
        byte* name,
        int num_column_families,
        byte** column_family_names,
        nint* column_family_options,
        nint* column_family_handles,
        byte error_if_wal_file_exists,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_column_family_handle_destroy(nint column_family);

    [LibraryImport(Library)]
    internal static partial void rocksdb_close(nint db);

    [LibraryImport(Library)]
    internal static partial void rocksdb_write(
        DatabaseHandle db,
        WriteOptionsHandle options,
        WriteBatchHandle batch,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_batched_multi_get_cf(
        DatabaseHandle db,
        ReadOptionsHandle options,
        nint column_family,
        nuint num_keys,
        byte** keys_list,
        nuint* keys_list_sizes,
        nint* values,
        nint* errs,
        byte sorted_input
    );

    [LibraryImport(Library)]
    internal static partial nint rocksdb_create_iterator(DatabaseHandle db, ReadOptionsHandle options);

    [LibraryImport(Library)]
    internal static partial int rocksdb_property_int(DatabaseHandle db, byte* propname, out ulong out_val);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_property_value(DatabaseHandle db, byte* propname);

    [LibraryImport(Library)]
    internal static partial void rocksdb_flush(DatabaseHandle db, FlushOptionsHandle options, ref nint errptr);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial void rocksdb_set_options(
        DatabaseHandle database,
        int count,
        [In] string[] names,
        [In] string[] values,
        ref nint error
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_compact_range_opt(
        DatabaseHandle db,
        CompactOptionsHandle opt,
        byte* start_key,
        nuint start_key_len,
        byte* limit_key,
        nuint limit_key_len
    );

    /* Management operations */

    [LibraryImport(Library)]
    internal static partial void rocksdb_destroy_db(OptionsHandle options, byte* name, ref nint errptr);

    [LibraryImport(Library)]
    internal static partial void rocksdb_disable_manual_compaction(DatabaseHandle db);

    /* Iterator. By raw pointer: a row costs four calls, and IteratorHandle is the only caller. */

    [LibraryImport(Library)]
    internal static partial void rocksdb_iter_destroy(nint iterator);

    [LibraryImport(Library), SuppressGCTransition]
    internal static partial byte rocksdb_iter_valid(nint iterator);

    [LibraryImport(Library)]
    internal static partial void rocksdb_iter_seek(nint iterator, byte* k, nuint klen);

    [LibraryImport(Library)]
    internal static partial void rocksdb_iter_next(nint iterator);

    [LibraryImport(Library), SuppressGCTransition]
    internal static partial byte* rocksdb_iter_key(nint iterator, out nuint klen);

    [LibraryImport(Library), SuppressGCTransition]
    internal static partial byte* rocksdb_iter_value(nint iterator, out nuint vlen);

    [LibraryImport(Library)]
    internal static partial void rocksdb_iter_get_error(nint iterator, ref nint errptr);

    /* Write batch */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_writebatch_create_from(byte* rep, nuint size);

    [LibraryImport(Library)]
    internal static partial void rocksdb_writebatch_destroy(nint batch);

    /* Block based table options */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_block_based_options_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_destroy(nint options);

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_block_size(
        TableOptionsHandle options,
        nuint block_size
    );

    /// <summary>The table options own the policy from then on and destroy it.</summary>
    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_filter_policy(
        TableOptionsHandle options,
        nint filter_policy
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_block_cache(
        TableOptionsHandle options,
        CacheHandle block_cache
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_format_version(
        TableOptionsHandle options,
        int version
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_data_block_index_type(
        TableOptionsHandle options,
        int type
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_cache_index_and_filter_blocks(
        TableOptionsHandle options,
        byte value
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(
        TableOptionsHandle options,
        byte value
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(
        TableOptionsHandle options,
        byte value
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_block_based_table_factory(
        OptionsHandle options,
        TableOptionsHandle table_options
    );

    /* Options */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_options_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_destroy(nint options);

    [LibraryImport(Library)]
    internal static partial void rocksdb_get_options_from_string(
        OptionsHandle base_options,
        byte* opts_str,
        OptionsHandle new_options,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_create_if_missing(OptionsHandle options, byte value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_disable_auto_compactions(OptionsHandle opt, int disable);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_max_file_opening_threads(OptionsHandle opt, int threads);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_write_buffer_size(OptionsHandle options, nuint value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_max_open_files(OptionsHandle options, int value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_target_file_size_base(OptionsHandle options, ulong value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_max_bytes_for_level_base(OptionsHandle options, ulong value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_level_compaction_dynamic_level_bytes(
        OptionsHandle options,
        byte value
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_max_write_buffer_number(OptionsHandle options, int value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_level0_file_num_compaction_trigger(
        OptionsHandle options,
        int value
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_level0_slowdown_writes_trigger(OptionsHandle options, int value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_level0_stop_writes_trigger(OptionsHandle options, int value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_max_log_file_size(OptionsHandle options, nuint value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_keep_log_file_num(OptionsHandle options, nuint value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_stats_dump_period_sec(OptionsHandle options, uint value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_stats_persist_period_sec(OptionsHandle options, uint value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_allow_concurrent_memtable_write(OptionsHandle options, byte value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_enable_write_thread_adaptive_yield(
        OptionsHandle options,
        byte value
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_optimize_filters_for_hits(OptionsHandle options, int value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_avoid_unnecessary_blocking_io(OptionsHandle options, byte value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_compression(OptionsHandle options, int value);

    /* Filter policy */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_filterpolicy_create_bloom_full(double bits_per_key);

    /* Read options */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_readoptions_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_readoptions_destroy(nint options);

    [LibraryImport(Library)]
    internal static partial void rocksdb_readoptions_set_readahead_size(ReadOptionsHandle options, nuint value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_readoptions_set_read_tier(ReadOptionsHandle options, int tier);

    [LibraryImport(Library)]
    internal static partial void rocksdb_readoptions_set_fill_cache(ReadOptionsHandle options, byte value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_readoptions_set_iterate_upper_bound(
        ReadOptionsHandle options,
        byte* key,
        nuint keylen
    );

    /* Write options */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_writeoptions_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_writeoptions_destroy(nint options);

    [LibraryImport(Library)]
    internal static partial void rocksdb_writeoptions_disable_WAL(WriteOptionsHandle options, int disable);

    /* Compact range options */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_compactoptions_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_compactoptions_destroy(nint options);

    [LibraryImport(Library)]
    internal static partial void rocksdb_compactoptions_set_exclusive_manual_compaction(
        CompactOptionsHandle options,
        byte value
    );

    /* Flush options */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_flushoptions_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_flushoptions_destroy(nint options);

    [LibraryImport(Library)]
    internal static partial void rocksdb_flushoptions_set_wait(FlushOptionsHandle options, byte value);

    /* Cache */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_cache_create_lru(nuint capacity);

    [LibraryImport(Library)]
    internal static partial void rocksdb_cache_destroy(nint cache);

    [LibraryImport(Library)]
    internal static partial void rocksdb_cache_set_capacity(CacheHandle cache, nuint capacity);

    [LibraryImport(Library)]
    internal static partial nuint rocksdb_cache_get_usage(CacheHandle cache);

    /* Free, pinned reads */

    [LibraryImport(Library)]
    internal static partial void rocksdb_free(nint pointer);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_get_pinned(
        DatabaseHandle db,
        ReadOptionsHandle options,
        byte* key,
        nuint keylen,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_pinnableslice_destroy(nint slice);

    [LibraryImport(Library), SuppressGCTransition]
    internal static partial byte* rocksdb_pinnableslice_value(nint slice, out nuint vlen);
}
