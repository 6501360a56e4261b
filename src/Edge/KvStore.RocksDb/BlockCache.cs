namespace KvStore.RocksDb;

/// <summary>
/// One block cache for all stores of a process, so that a snapshot's store needs no second cache. It grows with the
/// largest store, and shrinks while few blocks are added. Any thread. The finalizer of its handle frees it.
/// </summary>
public sealed class BlockCache(long bytesMax)
{
    private const long BytesMin = 8L << 20;

    /// <summary>
    /// Cache bytes per byte of the store's files. The cache holds blocks uncompressed, and few stores compress to less
    /// than a quarter.
    /// </summary>
    private const int BytesPerFileByte = 4;

    /// <summary>
    /// <see cref="Decay"/> does not shrink the cache below the largest size that the store's files have had, divided by
    /// this number. That is several times the size of their indexes and filters, which every read needs.
    /// </summary>
    private const int FileBytesPerKeptByte = 8;

    /// <summary><see cref="Decay"/> evicts the cache's used bytes divided by this number.</summary>
    private const int BytesPerEvictedByte = 16;

    private readonly Lock _lock = new();
    private readonly Lazy<CacheHandle> _handle = new(() => new CacheHandle(bytesMax));
    private long _capacity;
    private long _fileBytes;

    /// <summary>
    /// <see cref="Decay"/> leaves at least this many bytes. RocksDB divides the cache into 64 shards, and each must
    /// have room for the index of a file.
    /// </summary>
    public long KeptBytesMin { get; init; } = 64L << 20;

    public long UsedBytes => (long)RocksDbNative.rocksdb_cache_get_usage(Handle);

    internal CacheHandle Handle => _handle.Value;

    /// <summary>Frees all blocks that are not in use.</summary>
    public void Clear()
    {
        lock (_lock)
            EvictTo(0);
    }

    /// <summary>
    /// Evicts a sixteenth of the cached bytes, beginning with the blocks that were read only once. If this is called at
    /// a fixed interval, the cache settles at the bytes that reads add in sixteen intervals. Without these calls, even
    /// rare reads would fill the cache in the end.
    /// </summary>
    public void Decay()
    {
        lock (_lock)
        {
            var used = UsedBytes;
            var kept = Math.Max(KeptBytesMin, _fileBytes / FileBytesPerKeptByte);
            var wanted = used - (used / BytesPerEvictedByte);
            if (wanted >= kept && wanted < _capacity)
                EvictTo(wanted);
        }
    }

    internal void GrowFor(long fileBytes)
    {
        lock (_lock)
        {
            _fileBytes = Math.Max(_fileBytes, fileBytes);
            _capacity = Math.Min(Math.Max(Math.Max(_capacity, BytesMin), BytesPerFileByte * fileBytes), bytesMax);
            RocksDbNative.rocksdb_cache_set_capacity(Handle, (nuint)_capacity);
        }
    }

    private void EvictTo(long bytes)
    {
        RocksDbNative.rocksdb_cache_set_capacity(Handle, (nuint)bytes);
        RocksDbNative.rocksdb_cache_set_capacity(Handle, (nuint)_capacity);
    }
}
