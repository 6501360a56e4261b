using System.Buffers;
using System.Diagnostics;
using System.Runtime.ExceptionServices;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>
/// An ordered store in RocksDB, with RocksDB's own log turned off. In either <see cref="StoreLayout"/>, a crash loses
/// just the last batches.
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
    internal const int ScanReadBytes = 64 << 10;

    /// <summary>
    /// Zero lets RocksDB grow its read-ahead as a scan goes on. A whole table on disk is then read up to a sixth faster
    /// than in steps of <see cref="ScanReadBytes"/>. From the page cache, both are equally fast.
    /// </summary>
    private const int GrowingReadBytes = 0;

    /// <summary>
    /// A cloud volume is idle for half a millisecond between two reads of a scan, and moves this size in 2 ms. Larger
    /// reads would gain little, and a sync of the log waits behind each.
    /// </summary>
    private const int LongScanReadBytes = 256 << 10;

    private readonly DatabaseHandle _database;
    private readonly string _directory;
    private readonly RocksStoreOptions _options;
    private readonly WriteOptionsHandle _writeOptions = new();
    private readonly ReadOptionsHandle _pointRead = new(upperBoundExclusive: [], fillCache: true, aheadBytes: 0);
    private readonly ReadOptionsHandle _cachedRead = ReadOptionsHandle.WithoutDisk();
    private readonly BatchReads _batches;
    private readonly DiskScrub _scrub;
    private readonly SortedTables _sorted;
    private readonly CancellationTokenSource _closing = new();

    /// <summary>Held during a merge or a cleaning.</summary>
    private readonly Lock _merge = new();

    /// <summary>Guards <see cref="_pieceBytes"/>, which the writer and a merge both change.</summary>
    private readonly Lock _pacing = new();

    // These three are null in the unified layout.
    private readonly SplitFamilies? _split;
    private readonly ValueCleaner? _cleaner;
    private readonly CleaningThread? _cleaning;

    private FamilySizes _sizes;
    private LargeValues _large;
    private long _bytesSinceResize;
    private int _pieceBytes = TablePacing.LargePieceBytes;
    private bool _isMerging;
    private bool _isClosed;

    private RocksOrderedStore(
        DatabaseHandle database,
        FamilySizes sizes,
        string directory,
        RocksStoreOptions options,
        bool isReadOnly
    )
    {
        _database = database;
        _sizes = sizes;
        _directory = directory;
        _options = options;
        _batches = new BatchReads(database, options);
        _scrub = new DiskScrub(isReadOnly ? null : database, directory);
        _sorted = new SortedTables(database, directory, options);
        if (Layout == StoreLayout.Unified)
            return;
        try
        {
            _split = new SplitFamilies(database, _writeOptions, options);
        }
        catch (StorageException)
        {
            Dispose();
            throw;
        }

        _cleaner = new ValueCleaner(_split, database, directory, options);
        _cleaning = new CleaningThread(Clean, options.CleaningPause, _closing.Token);
    }

    public StoreLayout Layout => _sizes.Layout;

    /// <summary>
    /// The compression of new files: <see cref="RocksCompression.None"/> if the library does not support the requested
    /// one.
    /// </summary>
    public RocksCompression Compression => _options.Compression;

    /// <summary>Called when the store has been disposed.</summary>
    public Action? Closed { get; set; }

    public StoreSizes Sizes =>
        new(_database.Families.Sum(BytesOf)) { IsSplit = _split is not null, DeadBytes = _cleaner?.DeadBytes ?? 0 };

    public StoreBacklog Backlog => BacklogProperties.Read(_database);

    public long? BytesPerSecondMax
    {
        get
        {
            // Merges begin only when the first memory table is full or flushed. Limiting writes before that would only
            // delay them.
            if (!_isMerging)
                return null;
            var memoryTables = Math.Max(
                BacklogProperties.MemoryTables(_database.Tables, _sizes.TablesBufferBytes),
                BacklogProperties.MemoryTables(_database.Values, _sizes.ValuesBufferBytes)
            );
            var tablesToMerge = _database.Families.Max(BacklogProperties.TablesToMerge);
            return BacklogLimit.For(memoryTables, tablesToMerge, _sizes.Waiting);
        }
    }

    internal DeletionMarks Marks => _split?.Marks ?? DeletionMarks.None;

    /// <summary>Opens the store, creating its directory and parents if needed.</summary>
    public static RocksOrderedStore Open(string directory, RocksStoreOptions options)
    {
        options.Validate();
        directory = options.Pins.Resolve(directory);
        StoreDirectory.Prepare(directory);
        try
        {
            return Open(directory, options, isReadOnly: false);
        }
        catch (StorageException refused) when (IsMissingCompression(refused, options))
        {
            return Open(directory, options with { Compression = RocksCompression.None }, isReadOnly: false);
        }
    }

    /// <summary>
    /// Opens a store for reads only, without changing, creating or locking any file. Null if the directory has no
    /// store.
    /// </summary>
    public static RocksOrderedStore? OpenForReading(string directory) =>
        OpenForReading(directory, new RocksStoreOptions());

    /// <summary>
    /// Opens a damaged store for reads only. A table file that is missing or unreadable fails only the reads that need
    /// it. Null if the directory has no store.
    /// </summary>
    public static RocksOrderedStore? OpenIncomplete(string directory) =>
        OpenForReading(directory, new RocksStoreOptions { AllowsMissingFiles = true });

    internal static RocksOrderedStore? OpenForReading(string directory, RocksStoreOptions options)
    {
        directory = options.Pins.Resolve(directory);
        if (PathFacts.KindOf(directory) != PathKind.Directory)
            return null;
        StoreDirectory.Prepare(directory);
        if (!PathFacts.Exists(Path.Combine(directory, "CURRENT")))
            return null;
        try
        {
            return Open(directory, options with { Compression = RocksCompression.None }, isReadOnly: true);
        }
        catch (StorageException failed)
            when (ErrorString.IsOfMissingFamily(failed) && TableFilesIn(directory).Count == 0)
        {
            // RocksDB creates the column families one by one, and a crash has interrupted that.
            return null;
        }
    }

    /// <inheritdoc cref="StoreDirectory.TableFilesIn"/>
    public static (int Count, long Bytes) TableFilesIn(string directory) => StoreDirectory.TableFilesIn(directory);

    public void Write(StoreBatch batch)
    {
        var started = Stopwatch.GetTimestamp();
        if (batch.Count > 0)
        {
            try
            {
                WriteRecords(batch);
            }
            catch (StorageException failed) when (ErrorString.IsOfUnreadableTable(failed))
            {
                _options.ReadFailed?.Invoke(failed);
                throw;
            }
        }

        _options.Written?.Invoke(Stopwatch.GetElapsedTime(started));
    }

    public void WriteSorted(StoreBatch batch)
    {
        _sorted.Write(batch, _sizes);
        Resize(batch.Length);
    }

    private void WriteRecords(StoreBatch batch)
    {
        if (_split is null)
            WriteUnified(batch);
        else if (_split.Write(batch))
            _cleaning!.Wake();
        _large.OnWritten(batch);
        Resize(batch.Length);
    }

    private void WriteUnified(StoreBatch batch)
    {
        using var native = new WriteBatchHandle(batch.Encoded());
        _database.Write(_writeOptions, native);
    }

    public bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
    {
        try
        {
            return !Marks.Contains(key) && _database.FamilyOf(key).TryGet(_pointRead, key, destination);
        }
        catch (StorageException failed)
        {
            _options.ReadFailed?.Invoke(failed);
            throw;
        }
    }

    public bool TryGetFromMemory(ReadOnlySpan<byte> key, IBufferWriter<byte> destination) =>
        !Marks.Contains(key) && _database.FamilyOf(key).TryGetCached(_cachedRead, key, destination);

    public bool TryGetMany(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        try
        {
            return _batches.TryRead(keys, places, destination, Marks);
        }
        catch (StorageException failed)
        {
            _options.ReadFailed?.Invoke(failed);
            throw;
        }
    }

    public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
        Scan(fromInclusive, toExclusive, _options.BuffersScans ? ScanReadBytes : GrowingReadBytes);

    public IStoreScan ScanToEnd(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
        Scan(fromInclusive, toExclusive, _options.BuffersScans ? LongScanReadBytes : GrowingReadBytes);

    public IStoreScan ScanAhead(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
        new AheadScan(Scan(fromInclusive, toExclusive, GrowingReadBytes));

    private IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive, int readBytes)
    {
        // A scan reads each block once, so its blocks must not replace those of point reads in the cache.
        using var options = new ReadOptionsHandle(toExclusive, fillCache: false, readBytes);
        return _split?.Scan(fromInclusive, toExclusive, options)
            ?? new RocksScan(IteratorHandle.Open(_database.Tables, options), fromInclusive, _options.ReadFailed);
    }

    public byte[]? Scrub(ReadOnlySpan<byte> position, long bytesMax)
    {
        var next = _scrub.Read(_sizes, position, bytesMax);
        if (next is null)
            _cleaner?.RetryUnreadableFiles();
        return next;
    }

    public void Flush()
    {
        long started;
        try
        {
            BeginMerging();
            started = Stopwatch.GetTimestamp();
            _sorted.FinishTable();
            _database.Flush();
        }
        catch (StorageException failed) when (ErrorString.IsOfUnreadableTable(failed))
        {
            _options.ReadFailed?.Invoke(failed);
            throw;
        }

        _cleaning?.Wake();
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
                MergeFiles();
            }
            catch (StorageException refused)
            {
                failed = refused;
            }
            catch (OperationCanceledException)
            {
                return;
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
        if (failed is null)
            return;
        ReportDamage();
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
        if (Interlocked.Exchange(ref _isClosed, true))
            return;
        _closing.Cancel();
        _database.EndMerges();
        _cleaning?.Dispose();
        _sorted.Dispose();
        lock (_merge)
            _database.Dispose();
        _split?.Dispose();
        _closing.Dispose();
        _writeOptions.Dispose();
        _pointRead.Dispose();
        _cachedRead.Dispose();
        _batches.Dispose();
        Closed?.Invoke();
    }

    /// <inheritdoc cref="ValueCleaner.CleanDue"/>
    internal bool Clean()
    {
        try
        {
            lock (_merge)
                return _cleaner?.CleanDue(_closing.Token) ?? false;
        }
        catch (Exception failure) when (failure is StorageException or OutOfMemoryException)
        {
            _options.Cleaned?.Invoke(new StoreCleaning(CleaningResult.Failed, failure.Message));
            ReportDamage();
            return false;
        }
    }

    /// <summary>
    /// After a rewrite has met a damaged or unreadable file, RocksDB refuses all writes. The member must not look
    /// healthy until its next write.
    /// </summary>
    private void ReportDamage()
    {
        // RocksDB recovers from a full disk by itself.
        if (_database.StoppedBy is { Failure: not StorageFailure.NoSpace } damage)
            _options.ReadFailed?.Invoke(damage);
    }

    private void CopyRecords(string directory)
    {
        RequireSpace(Sizes.TotalBytes, "copy");
        using var copy = Open(directory, _options with { Layout = Layout, Written = null, Flushed = null });
        StoreRecords.Copy(this, copy);
    }

    private void MergeFiles()
    {
        // A merge begins with a flush, and RocksDB refuses all writes after a failed flush.
        RequireInodes(bytes: 0, "merge");
        // A quiet store may have chosen its pieces long ago. A change writes a file, which a full disk would refuse.
        if (_options.FreeBytes(_directory) > _options.LogReserveBytes)
            AdaptPacing();
        _cleaner?.CleanAll(_closing.Token);
        // The old files stay until the new ones are written.
        var tablesBytes = BytesOf(_database.Tables);
        if (_options.FreeBytes(_directory) < tablesBytes + _options.LogReserveBytes)
            _cleaner?.AwaitFreedSpace(_closing.Token);
        RequireSpace(tablesBytes, "merge");
        ReadTables();
        _database.Tables.Merge(first: [], last: []);
    }

    /// <summary>
    /// RocksDB refuses all writes once a merge has met damage. A read meets that damage without harm (DAMAGE-2).
    /// </summary>
    private void ReadTables()
    {
        using var options = new ReadOptionsHandle(upperBoundExclusive: [], fillCache: false, GrowingReadBytes);
        using var scan = new RocksScan(IteratorHandle.Open(_database.Tables, options), [], _options.ReadFailed);
        while (scan.MoveNext())
            _closing.Token.ThrowIfCancellationRequested();
    }

    private static long BytesOf(ColumnFamily family)
    {
        var fileBytes = family.Property("rocksdb.total-sst-files-size\0"u8);
        return fileBytes + family.Property("rocksdb.cur-size-all-mem-tables\0"u8);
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
        RequireInodes(bytes, verb);
    }

    private void RequireInodes(long bytes, string verb)
    {
        var needed = _options.InodesToWrite(bytes);
        var free = _options.FreeInodes(_directory);
        if (free < needed)
            throw new StorageException(
                StorageFailure.NoSpace,
                $"not enough inodes to {verb} the store: it needs {needed}, {free} are free"
            );
    }

    /// <summary>Adapts the table sizes to the size of the store, once for each memory table that is written.</summary>
    private void Resize(int writtenBytes)
    {
        _bytesSinceResize += writtenBytes;
        if (_bytesSinceResize < _sizes.Tables.WriteBufferBytes)
            return;
        _bytesSinceResize = 0;
        BeginMerging();
        AdaptPacing();
        var fileBytes = _database.Total("rocksdb.live-sst-files-size\0"u8);
        _options.SharedCache?.GrowFor(fileBytes);
        var wanted = TableSizes.For(fileBytes, _options);
        if (!_sizes.Tables.ShouldBecome(wanted))
            wanted = _sizes.Tables;
        var waiting = WaitingTables.For(wanted.WriteBufferBytes, _options.WaitingTablesMax, _large.Tables);
        _large.OnNextTable();
        if ((wanted, waiting) == (_sizes.Tables, _sizes.Waiting))
            return;
        _sizes = _sizes with { Tables = wanted, Waiting = waiting };
        _sizes.ApplyTo(_database);
    }

    private void AdaptPacing()
    {
        lock (_pacing)
        {
            var wanted = _options.Pacing?.PieceBytes ?? _pieceBytes;
            if (wanted == _pieceBytes)
                return;
            _pieceBytes = wanted;
            _database.SetOptions(TablePacing.Options(wanted));
        }
    }

    private void BeginMerging()
    {
        if (!Interlocked.Exchange(ref _isMerging, true))
            _database.Tables.SetOptions(("disable_auto_compactions", "false"));
    }

    private static RocksOrderedStore Open(string directory, RocksStoreOptions options, bool isReadOnly)
    {
        var (fileCount, fileBytes) = TableFilesIn(directory);
        options.SharedCache?.GrowFor(fileBytes);
        var layout = StoreDirectory.LayoutOf(directory) ?? options.Layout ?? StoreLayout.Split;
        var tables = TableSizes.For(fileBytes, options);
        var waiting = WaitingTables.For(tables.WriteBufferBytes, options.WaitingTablesMax, largeTables: 0);
        var sizes = new FamilySizes(layout, tables, waiting, options.WriteBufferBytes);
        using var native = new OpenOptions(options, sizes, fileCount);
        return new RocksOrderedStore(
            DatabaseHandle.Open(native, directory, isReadOnly),
            sizes,
            directory,
            options,
            isReadOnly
        );
    }

    // True if the library lacks the requested compression. RocksDB checks that before it changes any file
    // (db/column_family.cc, CheckCompressionSupported).
    private static bool IsMissingCompression(StorageException refused, RocksStoreOptions options) =>
        options.Compression != RocksCompression.None
        && refused.Message.Contains("is not linked with the binary", StringComparison.Ordinal);
}
