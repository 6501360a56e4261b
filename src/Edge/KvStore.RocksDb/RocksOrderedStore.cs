using System.Buffers;
using System.Diagnostics;
using System.Runtime.ExceptionServices;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>
/// An ordered store in RocksDB, with RocksDB's own log turned off. It uses a single column family, because only then
/// does a crash lose just the last batches.
/// </summary>
/// <remarks>
/// A flush is durable when it returns (tables, then the manifest, each synced). RocksDB also flushes full memory
/// tables, and when it is closed. After a failed background flush every write fails, so the caller must stop the
/// process. Merges begin only after the first flush or full table: they would take a core from the start's reading of
/// all keys, and enabling them costs two syncs, which would delay the first write and so the member's first answer.
/// </remarks>
public sealed class RocksOrderedStore : IOrderedStore
{
    /// <summary>
    /// A scan reads eight blocks with one system call. Reading each block alone would take a sixth of a range stream's
    /// processor time. With 128 or 256 KiB, a stream gets 5 % faster, but a page of 500 small keys reads data that it
    /// does not need.
    /// </summary>
    private const int ScanReadBytes = 64 << 10;

    /// <summary>
    /// Zero lets RocksDB grow its read-ahead as a scan goes on. A whole table on disk is then read up to a sixth faster
    /// than in steps of <see cref="ScanReadBytes"/>. From the page cache, both are equally fast.
    /// </summary>
    private const int GrowingReadBytes = 0;

    private readonly DatabaseHandle _database;
    private readonly string _directory;
    private readonly RocksStoreOptions _options;
    private readonly WriteOptionsHandle _writeOptions = new();
    private readonly ReadOptionsHandle _pointRead = new(upperBoundExclusive: [], fillCache: true, aheadBytes: 0);
    private readonly ReadOptionsHandle _cachedRead = ReadOptionsHandle.WithoutDisk();
    private readonly FlushOptionsHandle _flushOptions = new();
    private readonly CompactOptionsHandle _mergeOptions = new();
    private readonly BatchReads _batches;
    private readonly Lock _merge = new();
    private TableSizes _tables;
    private WaitingTables _waiting;
    private LargeValues _large;
    private long _bytesSinceResize;
    private bool _isMerging;
    private bool _isClosed;

    private RocksOrderedStore(
        DatabaseHandle database,
        RocksCompression compression,
        string directory,
        RocksStoreOptions options
    )
    {
        _database = database;
        _directory = directory;
        _options = options;
        _batches = new BatchReads(database, options);
        Compression = compression;
    }

    /// <summary>
    /// The compression of new files: <see cref="RocksCompression.None"/> if the library does not support the requested
    /// one.
    /// </summary>
    public RocksCompression Compression { get; }

    /// <summary>Called when the store has been disposed.</summary>
    public Action? Closed { get; set; }

    public StoreSizes Sizes =>
        new(
            _database.Property("rocksdb.total-sst-files-size\0"u8)
                + _database.Property("rocksdb.cur-size-all-mem-tables\0"u8)
        );

    public StoreBacklog Backlog => BacklogProperties.Read(_database);

    public long? BytesPerSecondMax
    {
        get
        {
            // A limit would only delay the full table that lets the merges begin.
            if (!_isMerging)
                return null;
            var currentBytes = _database.Property("rocksdb.cur-size-active-mem-table\0"u8);
            var currentPart = Math.Min((double)currentBytes / _tables.WriteBufferBytes, 1);
            var memoryTables = BacklogProperties.TablesToFlush(_database) + currentPart;
            return BacklogLimit.For(memoryTables, BacklogProperties.TablesToMerge(_database), _waiting);
        }
    }

    /// <summary>Opens the store, creating its directory and parents if needed.</summary>
    public static RocksOrderedStore Open(string directory, RocksStoreOptions options)
    {
        options.Validate();
        directory = options.Pins.Resolve(directory);
        StoreDirectory.Prepare(directory);
        try
        {
            return Open(directory, options, options.Compression);
        }
        catch (StorageException refused) when (IsMissingCompression(refused, options))
        {
            return Open(directory, options, RocksCompression.None);
        }
    }

    /// <summary>
    /// Opens a store for reads only, without changing, creating or locking any file. Null if the directory has no
    /// store.
    /// </summary>
    public static RocksOrderedStore? OpenForReading(string directory)
    {
        if (!Directory.Exists(directory))
            return null;
        StoreDirectory.Prepare(directory);
        return File.Exists(Path.Combine(directory, "CURRENT"))
            ? Open(directory, new RocksStoreOptions(), RocksCompression.None, isReadOnly: true)
            : null;
    }

    public void Write(StoreBatch batch)
    {
        var started = Stopwatch.GetTimestamp();
        if (batch.Count > 0)
        {
            using var native = new WriteBatchHandle(batch.Encoded());
            _database.Write(_writeOptions, native);
            _large.OnWritten(batch);
            Resize(batch.Length);
        }

        _options.Written?.Invoke(Stopwatch.GetElapsedTime(started));
    }

    public bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
    {
        try
        {
            return _database.TryGet(_pointRead, key, destination);
        }
        catch (StorageException failed)
        {
            _options.ReadFailed?.Invoke(failed);
            throw;
        }
    }

    public bool TryGetFromMemory(ReadOnlySpan<byte> key, IBufferWriter<byte> destination) =>
        _database.TryGetCached(_cachedRead, key, destination);

    public bool TryGetMany(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        try
        {
            return _batches.TryRead(keys, places, destination);
        }
        catch (StorageException failed)
        {
            _options.ReadFailed?.Invoke(failed);
            throw;
        }
    }

    public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
        Scan(fromInclusive, toExclusive, _options.BuffersScans ? ScanReadBytes : GrowingReadBytes);

    public IStoreScan ScanAhead(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
        new AheadScan(Scan(fromInclusive, toExclusive, GrowingReadBytes));

    private RocksScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive, int readBytes)
    {
        // A scan reads each block once, so its blocks must not replace those of point reads in the cache.
        using var options = new ReadOptionsHandle(toExclusive, fillCache: false, readBytes);
        return new RocksScan(new IteratorHandle(_database, options), fromInclusive, _options.ReadFailed);
    }

    public void Flush()
    {
        BeginMerging();
        var started = Stopwatch.GetTimestamp();
        _database.Flush(_flushOptions);
        _options.Flushed?.Invoke(Stopwatch.GetElapsedTime(started));
    }

    public void Merge()
    {
        var started = Stopwatch.GetTimestamp();
        long before,
            after;
        StorageException? failed = null;
        // Dispose ends the merge and then waits for this lock, so that the database is not closed during the merge.
        lock (_merge)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            before = Sizes.TotalBytes;
            try
            {
                MergeFiles(before);
            }
            catch (StorageException refused)
            {
                failed = refused;
            }

            after = Sizes.TotalBytes;
        }

        _options.Merged?.Invoke(
            new StoreMerge(
                PinnedDirectories.WithNames(_directory),
                before,
                after,
                Stopwatch.GetElapsedTime(started),
                failed?.Message
            )
        );
        if (failed is not null)
            ExceptionDispatchInfo.Throw(failed);
    }

    public void Checkpoint(string directory)
    {
        try
        {
            _database.Checkpoint(_options.Pins.Resolve(directory));
        }
        catch (StorageException refused) when (ErrorString.IsOfHardLink(refused))
        {
            // RocksDB copies the files itself only after EXDEV or ENOTSUP. Linux says EPERM for FAT and many shares.
            CopyRecords(directory);
        }
    }

    public void Dispose()
    {
        if (!_database.IsClosed)
            _database.EndMerges();
        lock (_merge)
            _isClosed = true;
        _database.Dispose();
        _mergeOptions.Dispose();
        _writeOptions.Dispose();
        _pointRead.Dispose();
        _cachedRead.Dispose();
        _batches.Dispose();
        _flushOptions.Dispose();
        Closed?.Invoke();
    }

    private void CopyRecords(string directory)
    {
        RequireSpace(Sizes.TotalBytes, "copy");
        using var copy = Open(directory, _options with { Written = null, Flushed = null });
        StoreRecords.Copy(this, copy);
    }

    private void MergeFiles(long bytes)
    {
        // The old files stay until the new ones are written.
        RequireSpace(bytes, "merge");
        _database.Merge(_mergeOptions);
    }

    /// <summary>
    /// Requires free space for a second copy of the store, because a full disk ends the process, whose log needs space.
    /// Pass the total size, because RocksDB's estimate of live data omits recent files.
    /// </summary>
    private void RequireSpace(long bytes, string verb)
    {
        var needed = bytes + _options.LogReserveBytes;
        var free = _options.FreeBytes(_directory);
        if (free < needed)
            throw new StorageException(
                StorageFailure.NoSpace,
                $"not enough disk space to {verb} the store: it needs {needed} bytes, {free} are free"
            );
    }

    /// <summary>Adapts the table sizes to the size of the store, once for each memory table that is written.</summary>
    private void Resize(int writtenBytes)
    {
        _bytesSinceResize += writtenBytes;
        if (_bytesSinceResize < _tables.WriteBufferBytes)
            return;
        _bytesSinceResize = 0;
        BeginMerging();
        var fileBytes = _database.Property("rocksdb.live-sst-files-size\0"u8);
        _options.SharedCache?.GrowFor(fileBytes);
        var wanted = TableSizes.For(fileBytes, _options);
        if (!_tables.ShouldBecome(wanted))
            wanted = _tables;
        var waiting = WaitingTables.For(wanted.WriteBufferBytes, _options.WaitingTablesMax, _large.Tables);
        _large.OnNextTable();
        if ((wanted, waiting) == (_tables, _waiting))
            return;
        _tables = wanted;
        _waiting = waiting;
        wanted.ApplyTo(_database, waiting);
    }

    private void BeginMerging()
    {
        if (!Interlocked.Exchange(ref _isMerging, true))
            _database.SetOptions(("disable_auto_compactions", "false"));
    }

    private static RocksOrderedStore Open(
        string directory,
        RocksStoreOptions options,
        RocksCompression compression,
        bool isReadOnly = false
    )
    {
        var fileBytes = new DirectoryInfo(directory)
            .EnumerateFiles("*.sst")
            .Sum(static file => file.Exists ? file.Length : 0);
        var tables = TableSizes.For(fileBytes, options);
        options.SharedCache?.GrowFor(fileBytes);
        var sized = options with
        {
            WriteBufferBytes = tables.WriteBufferBytes,
            TableFileBytes = tables.TableFileBytes,
            LevelBaseBytes = tables.LevelBaseBytes,
        };
        using var native = OpenOptions.Create(sized, compression);
        OpenOptions.SetOpeningThreads(
            native,
            Directory.EnumerateFiles(directory, "*.sst").Take(OpenOptions.OpeningThreadsMax).Count()
        );
        return new RocksOrderedStore(
            DatabaseHandle.Open(native, directory, isReadOnly),
            compression,
            directory,
            options
        )
        {
            _tables = tables,
            _waiting = WaitingTables.For(tables.WriteBufferBytes, options.WaitingTablesMax, largeTables: 0),
        };
    }

    // True if the library lacks the requested compression. RocksDB checks that before it changes any file
    // (db/column_family.cc, CheckCompressionSupported).
    private static bool IsMissingCompression(StorageException refused, RocksStoreOptions options) =>
        options.Compression != RocksCompression.None
        && refused.Message.Contains("is not linked with the binary", StringComparison.Ordinal);
}

public sealed class RocksOrderedStoreProvider : IOrderedStoreProvider
{
    private readonly RocksStoreOptions _options;

    public RocksOrderedStoreProvider(RocksStoreOptions options)
    {
        options.Validate();
        _options = options;
    }

    /// <summary>
    /// Hears the directory of a store that cannot be read, or is found damaged when it is opened. Any thread.
    /// </summary>
    public Action<string, StorageException>? ReadFailed { get; init; }

    public IOrderedStore Open(string directory)
    {
        void Report(StorageException failed) => ReadFailed?.Invoke(directory, failed);

        try
        {
            return RocksOrderedStore.Open(directory, _options with { ReadFailed = _options.ReadFailed + Report });
        }
        catch (StorageException damage) when (damage.Failure == StorageFailure.Corrupt)
        {
            Report(damage);
            throw;
        }
    }

    public void Destroy(string directory)
    {
        directory = _options.Pins.Resolve(directory);
        // Let RocksDB destroy the store first: it takes the store's lock, so a store that is still open is refused and
        // stays intact.
        using (var options = OpenOptions.Create(_options, RocksCompression.None))
            DatabaseHandle.Destroy(options, directory);
        StoreDirectory.Delete(directory);
    }
}
