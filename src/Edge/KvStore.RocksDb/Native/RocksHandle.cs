using System.Runtime.InteropServices;

namespace KvStore.RocksDb;

/// <summary>
/// An object of the library that is destroyed exactly once. Objects are counted, so that a test can check that none is
/// left.
/// </summary>
internal abstract class RocksHandle : SafeHandle
{
    private static long _live;

    protected RocksHandle()
        : base(0, ownsHandle: true) { }

    public static long Live => Volatile.Read(ref _live);

    public sealed override bool IsInvalid => handle == 0;

    protected void Own(nint pointer)
    {
        if (pointer == 0)
            throw new InvalidOperationException($"librocksdb returned no object for {GetType().Name}");
        SetHandle(pointer);
        Interlocked.Increment(ref _live);
    }

    protected sealed override bool ReleaseHandle()
    {
        Destroy(handle);
        Interlocked.Decrement(ref _live);
        return true;
    }

    protected abstract void Destroy(nint pointer);
}

/// <summary>rocksdb_compactoptions_t for a merge that does not stop RocksDB's own merges.</summary>
internal sealed class CompactOptionsHandle : RocksHandle
{
    public CompactOptionsHandle()
    {
        Own(RocksDbNative.rocksdb_compactoptions_create());
        // Set explicitly, because the default of the C++ API differs between versions.
        RocksDbNative.rocksdb_compactoptions_set_exclusive_manual_compaction(this, 0);
    }

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_compactoptions_destroy(pointer);
}

/// <summary>rocksdb_cache_t. The table options that use it share its ownership.</summary>
internal sealed class CacheHandle : RocksHandle
{
    public CacheHandle(long capacityBytes) => Own(RocksDbNative.rocksdb_cache_create_lru((nuint)capacityBytes));

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_cache_destroy(pointer);
}

/// <summary>rocksdb_checkpoint_t. Used once, during a call that keeps the database open.</summary>
internal sealed class CheckpointHandle : RocksHandle
{
    public CheckpointHandle(DatabaseHandle database)
    {
        nint error = 0;
        var pointer = RocksDbNative.rocksdb_checkpoint_object_create(database, ref error);
        ErrorString.ThrowIfSet(error);
        Own(pointer);
    }

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_checkpoint_object_destroy(pointer);
}

/// <summary>rocksdb_flushoptions_t. With these options a flush returns when the tables are on disk.</summary>
internal sealed class FlushOptionsHandle : RocksHandle
{
    public FlushOptionsHandle()
    {
        Own(RocksDbNative.rocksdb_flushoptions_create());
        RocksDbNative.rocksdb_flushoptions_set_wait(this, 1);
    }

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_flushoptions_destroy(pointer);
}

/// <summary>rocksdb_options_t. A database copies the options when it is opened.</summary>
internal sealed class OptionsHandle : RocksHandle
{
    public OptionsHandle() => Own(RocksDbNative.rocksdb_options_create());

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_options_destroy(pointer);
}

/// <summary>rocksdb_readoptions_t with its upper bound, which RocksDB does not copy.</summary>
internal sealed unsafe class ReadOptionsHandle : RocksHandle
{
    private byte* _upperBound;

    /// <summary>
    /// An empty bound means none. With <paramref name="fillCache"/>, blocks read from disk stay cached. A scan reads
    /// <paramref name="aheadBytes"/> at once; with 0, more the longer it lasts.
    /// </summary>
    public ReadOptionsHandle(ReadOnlySpan<byte> upperBoundExclusive, bool fillCache, int aheadBytes)
    {
        Own(RocksDbNative.rocksdb_readoptions_create());
        RocksDbNative.rocksdb_readoptions_set_fill_cache(this, fillCache ? (byte)1 : (byte)0);
        RocksDbNative.rocksdb_readoptions_set_readahead_size(this, (nuint)aheadBytes);
        if (upperBoundExclusive.IsEmpty)
            return;
        _upperBound = (byte*)NativeMemory.Alloc((nuint)upperBoundExclusive.Length);
        upperBoundExclusive.CopyTo(new Span<byte>(_upperBound, upperBoundExclusive.Length));
        RocksDbNative.rocksdb_readoptions_set_iterate_upper_bound(this, _upperBound, (nuint)upperBoundExclusive.Length);
    }

    /// <summary>Options for reading only memory tables and the block cache (kBlockCacheTier in options.h).</summary>
    public static ReadOptionsHandle WithoutDisk()
    {
        var options = new ReadOptionsHandle(upperBoundExclusive: [], fillCache: false, aheadBytes: 0);
        RocksDbNative.rocksdb_readoptions_set_read_tier(options, 1);
        return options;
    }

    /// <summary>Options for an iterator that becomes invalid instead of skipping many tombstones in one move.</summary>
    public static ReadOptionsHandle ForShortSteps(int aheadBytes, int tombstonesMax)
    {
        var options = new ReadOptionsHandle(upperBoundExclusive: [], fillCache: false, aheadBytes);
        RocksDbNative.rocksdb_readoptions_set_max_skippable_internal_keys(options, (ulong)tombstonesMax);
        return options;
    }

    protected override void Destroy(nint pointer)
    {
        RocksDbNative.rocksdb_readoptions_destroy(pointer);
        NativeMemory.Free(_upperBound);
        _upperBound = null;
    }
}

/// <summary>rocksdb_block_based_table_options_t. Copied into the options that use it.</summary>
internal sealed class TableOptionsHandle : RocksHandle
{
    public TableOptionsHandle() => Own(RocksDbNative.rocksdb_block_based_options_create());

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_block_based_options_destroy(pointer);
}

/// <summary>rocksdb_writebatch_t. One thread.</summary>
internal sealed unsafe class WriteBatchHandle : RocksHandle
{
    private readonly DatabaseHandle? _database;

    /// <summary>Copies an encoded batch for the default family.</summary>
    public WriteBatchHandle(ReadOnlySpan<byte> encoded)
    {
        fixed (byte* rep = encoded)
            Own(RocksDbNative.rocksdb_writebatch_create_from(rep, (nuint)encoded.Length));
    }

    /// <summary>Begins an empty batch. It keeps the database open, because adding a record reads its family.</summary>
    public WriteBatchHandle(DatabaseHandle database, int reservedBytes)
    {
        var held = false;
        database.DangerousAddRef(ref held);
        _database = database;
        Own(RocksDbNative.rocksdb_writebatch_create_with_params((nuint)reservedBytes, 0, 0, 0));
    }

    public void Clear() => RocksDbNative.rocksdb_writebatch_clear(this);

    public void Put(ColumnFamily family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        RocksDbNative.rocksdb_writebatch_put_cf(
            this,
            family.Pointer,
            key,
            (nuint)key.Length,
            value,
            (nuint)value.Length
        );

    public void Delete(ColumnFamily family, ReadOnlySpan<byte> key) =>
        RocksDbNative.rocksdb_writebatch_delete_cf(this, family.Pointer, key, (nuint)key.Length);

    protected override void Destroy(nint pointer)
    {
        RocksDbNative.rocksdb_writebatch_destroy(pointer);
        _database?.DangerousRelease();
    }
}

/// <summary>rocksdb_writeoptions_t without RocksDB's own log, because the member's log makes writes durable.</summary>
internal sealed class WriteOptionsHandle : RocksHandle
{
    public WriteOptionsHandle()
    {
        Own(RocksDbNative.rocksdb_writeoptions_create());
        RocksDbNative.rocksdb_writeoptions_disable_WAL(this, 1);
    }

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_writeoptions_destroy(pointer);
}
