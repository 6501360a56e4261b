using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

[assembly: DisableRuntimeMarshalling]

namespace KvStore.RocksDb;

/// <summary>
/// The used functions of RocksDB's C API, named and ordered as in rocksdb/c.h. Every <c>errptr</c> must point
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

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial nint rocksdb_open_column_families(
        OptionsHandle options,
        string name,
        int num_column_families,
        [In] string[] column_family_names,
        [In] nint[] column_family_options,
        [Out] nint[] column_family_handles,
        ref nint errptr
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial nint rocksdb_open_for_read_only_column_families(
        OptionsHandle options,
        string name,
        int num_column_families,
        [In] string[] column_family_names,
        [In] nint[] column_family_options,
        [Out] nint[] column_family_handles,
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
    internal static partial void rocksdb_create_iterators(
        DatabaseHandle db,
        ReadOptionsHandle opts,
        nint* column_families,
        nint* iterators,
        nuint size,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial ulong rocksdb_get_latest_sequence_number(DatabaseHandle db);

    [LibraryImport(Library)]
    internal static partial int rocksdb_property_int_cf(
        DatabaseHandle db,
        nint column_family,
        byte* propname,
        out ulong out_val
    );

    [LibraryImport(Library)]
    internal static partial nint rocksdb_property_value_cf(DatabaseHandle db, nint column_family, byte* propname);

    [LibraryImport(Library)]
    internal static partial void rocksdb_flush_cfs(
        DatabaseHandle db,
        FlushOptionsHandle options,
        [In] nint[] column_families,
        int num_column_families,
        ref nint errptr
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial void rocksdb_set_db_options(
        DatabaseHandle db,
        int count,
        [In] string[] keys,
        [In] string[] values,
        ref nint errptr
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial void rocksdb_set_options_cf(
        DatabaseHandle database,
        nint column_family,
        int count,
        [In] string[] names,
        [In] string[] values,
        ref nint error
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_compact_range_cf_opt(
        DatabaseHandle db,
        nint column_family,
        CompactOptionsHandle opt,
        byte* start_key,
        nuint start_key_len,
        byte* limit_key,
        nuint limit_key_len
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial void rocksdb_ingest_external_file_cf(
        DatabaseHandle db,
        nint handle,
        [In] string[] file_list,
        nuint list_len,
        IngestOptionsHandle opt,
        ref nint errptr
    );

    /* Management operations */

    [LibraryImport(Library)]
    internal static partial void rocksdb_destroy_db(OptionsHandle options, byte* name, ref nint errptr);

    [LibraryImport(Library)]
    internal static partial void rocksdb_disable_manual_compaction(DatabaseHandle db);

    [LibraryImport(Library)]
    internal static partial void rocksdb_disable_file_deletions(DatabaseHandle db, ref nint errptr);

    [LibraryImport(Library)]
    internal static partial void rocksdb_enable_file_deletions(DatabaseHandle db, ref nint errptr);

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

    [LibraryImport(Library)]
    internal static partial void rocksdb_writebatch_clear(WriteBatchHandle batch);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_writebatch_create_with_params(
        nuint reserved_bytes,
        nuint max_bytes,
        nuint protection_bytes_per_key,
        nuint default_cf_ts_sz
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_writebatch_put_cf(
        WriteBatchHandle batch,
        nint column_family,
        ReadOnlySpan<byte> key,
        nuint klen,
        ReadOnlySpan<byte> val,
        nuint vlen
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_writebatch_delete_cf(
        WriteBatchHandle batch,
        nint column_family,
        ReadOnlySpan<byte> key,
        nuint klen
    );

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
    internal static partial void rocksdb_options_set_max_open_files(OptionsHandle options, int value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_use_direct_reads(OptionsHandle options, byte value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_level_compaction_dynamic_level_bytes(
        OptionsHandle options,
        byte value
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_max_write_buffer_number(OptionsHandle options, int value);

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

    [LibraryImport(Library)]
    internal static partial void rocksdb_options_set_compaction_filter(OptionsHandle options, FilterHandle filter);

    /* Compaction filter */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_compactionfilter_create(
        nint state,
        delegate* unmanaged<nint, void> destructor,
        delegate* unmanaged<nint, int, byte*, nuint, byte*, nuint, byte**, nuint*, byte*, byte> filter,
        delegate* unmanaged<nint, byte*> name
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_compactionfilter_destroy(nint filter);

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
    internal static partial void rocksdb_readoptions_set_max_skippable_internal_keys(
        ReadOptionsHandle options,
        ulong value
    );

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

    /* Writer of table files */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_envoptions_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_envoptions_destroy(nint opt);

    [LibraryImport(Library)]
    internal static partial void rocksdb_envoptions_set_bytes_per_sync(FileOptionsHandle opt, ulong value);

    [LibraryImport(Library)]
    internal static partial void rocksdb_envoptions_set_strict_bytes_per_sync(FileOptionsHandle opt, byte value);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_sstfilewriter_create(FileOptionsHandle env, OptionsHandle io_options);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial void rocksdb_sstfilewriter_open(TableWriterHandle writer, string name, ref nint errptr);

    [LibraryImport(Library)]
    internal static partial void rocksdb_sstfilewriter_put(
        TableWriterHandle writer,
        ReadOnlySpan<byte> key,
        nuint keylen,
        ReadOnlySpan<byte> val,
        nuint vallen,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_sstfilewriter_finish(TableWriterHandle writer, ref nint errptr);

    [LibraryImport(Library)]
    internal static partial void rocksdb_sstfilewriter_destroy(nint writer);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_ingestexternalfileoptions_create();

    [LibraryImport(Library)]
    internal static partial void rocksdb_ingestexternalfileoptions_set_move_files(
        IngestOptionsHandle opt,
        byte move_files
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_ingestexternalfileoptions_destroy(nint opt);

    /* Live files */

    [LibraryImport(Library)]
    internal static partial nint rocksdb_livefiles(DatabaseHandle db);

    [LibraryImport(Library)]
    internal static partial int rocksdb_livefiles_count(nint files);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_livefiles_column_family_name(nint files, int index);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_livefiles_name(nint files, int index);

    [LibraryImport(Library)]
    internal static partial nuint rocksdb_livefiles_size(nint files, int index);

    [LibraryImport(Library)]
    internal static partial byte* rocksdb_livefiles_smallestkey(nint files, int index, out nuint size);

    [LibraryImport(Library)]
    internal static partial byte* rocksdb_livefiles_largestkey(nint files, int index, out nuint size);

    [LibraryImport(Library)]
    internal static partial void rocksdb_livefiles_destroy(nint files);

    /* Free, pinned reads */

    [LibraryImport(Library)]
    internal static partial void rocksdb_free(nint pointer);

    [LibraryImport(Library)]
    internal static partial nint rocksdb_get_pinned_cf(
        DatabaseHandle db,
        ReadOptionsHandle options,
        nint column_family,
        byte* key,
        nuint keylen,
        ref nint errptr
    );

    [LibraryImport(Library)]
    internal static partial void rocksdb_pinnableslice_destroy(nint slice);

    [LibraryImport(Library), SuppressGCTransition]
    internal static partial byte* rocksdb_pinnableslice_value(nint slice, out nuint vlen);
}
