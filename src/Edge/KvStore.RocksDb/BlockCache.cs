namespace KvStore.RocksDb;

/// <summary>
/// One block cache for all stores of a process, so that a snapshot's store needs no second cache. It grows with the
/// largest store. Any thread. The finalizer of its handle frees it.
/// </summary>
public sealed class BlockCache(long bytesMax)
{
    private const long BytesMin = 8L << 20;

    /// <summary>
    /// Cache bytes per byte of the store's files. The cache holds blocks uncompressed, and few stores compress to less
    /// than a quarter.
    /// </summary>
    private const int BytesPerFileByte = 4;

    private readonly Lock _lock = new();
    private readonly Lazy<CacheHandle> _handle = new(() => new CacheHandle(bytesMax));
    private long _capacity;

    internal CacheHandle Handle => _handle.Value;

    internal long UsedBytes => (long)RocksDbNative.rocksdb_cache_get_usage(Handle);

    /// <summary>Frees all blocks that are not in use.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            RocksDbNative.rocksdb_cache_set_capacity(Handle, 0);
            RocksDbNative.rocksdb_cache_set_capacity(Handle, (nuint)_capacity);
        }
    }

    internal void GrowFor(long fileBytes)
    {
        lock (_lock)
        {
            _capacity = Math.Min(Math.Max(Math.Max(_capacity, BytesMin), BytesPerFileByte * fileBytes), bytesMax);
            RocksDbNative.rocksdb_cache_set_capacity(Handle, (nuint)_capacity);
        }
    }
}
