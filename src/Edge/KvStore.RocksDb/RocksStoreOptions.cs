using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>Settings of the store that a deployment may change. The others are fixed in this project.</summary>
public sealed record RocksStoreOptions
{
    /// <summary>
    /// The layout of a new store; an existing store keeps its own. If null, a store gets the layout of the store that
    /// it replaces, or else the split layout.
    /// </summary>
    public StoreLayout? Layout { get; init; }

    /// <summary>
    /// The split layout rewrites files early if their deletion marks need more words than this. A word marks up to 64
    /// values, and takes 80 bytes of memory.
    /// </summary>
    public int MarkWordsMax { get; init; } = 1 << 18;

    /// <summary>
    /// The time between a change and the cleaning that it may cause. The deletions of a compaction gather meanwhile, so
    /// they share one flush, and their files are emptier.
    /// </summary>
    public TimeSpan CleaningPause { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Size of one memory table. After a crash its content is replayed from the log, so this bounds the log that must
    /// be kept and the time of that replay. Smaller tables mean more files to merge.
    /// </summary>
    public long WriteBufferBytes { get; init; } = 64L << 20;

    /// <summary>
    /// If set, memory tables and files begin with this size. They grow with the store, up to
    /// <see cref="WriteBufferBytes"/> and <see cref="TableFileBytes"/>, and the first sorted level up to
    /// <see cref="LevelBaseBytes"/>.
    /// </summary>
    public long? FirstTableBytes { get; init; }

    /// <summary>
    /// Maximum number of memory tables, including the current one. Writes stop when all are full. With more than
    /// three, RocksDB first slows the writes to the last table, to 16 MB/s or less (db/column_family.cc).
    /// </summary>
    public int WriteBuffersMax { get; init; } = 3;

    /// <summary>
    /// While large values are common, writes stall at this many unmerged tables (level 0). That bounds memory: a merge
    /// and each scan hold one block of each table, and a block is at least as large as its value. For the same
    /// reason, <see cref="IOrderedStore.TryGetMany"/> reads at most half this number of keys at once.
    /// </summary>
    public int WaitingTablesMax { get; init; } = int.MaxValue;

    /// <summary>
    /// Whether a scan reads ahead into a buffer of its own. That is faster, but holds each large value twice.
    /// </summary>
    public bool BuffersScans { get; init; } = true;

    /// <summary>
    /// Memory for uncompressed blocks, indexes and filters, in bytes. The operating system's page cache holds further
    /// data.
    /// </summary>
    public long BlockCacheBytes { get; init; } = 128L << 20;

    /// <summary>If set, the store uses this cache instead of its own of <see cref="BlockCacheBytes"/>.</summary>
    public BlockCache? SharedCache { get; init; }

    /// <summary>
    /// Uncompressed size of a table block, the unit of a point read. 8 KiB hold about 25 records of 256 bytes. 4 KiB
    /// double the index; 16 KiB double the work of a disk read.
    /// </summary>
    public int BlockBytes { get; init; } = 8 << 10;

    /// <summary>
    /// Bits of the Bloom filter per key. Ten give 1 % false positives. The files of level 0 overlap, so without a
    /// filter a read by revision would search all of them.
    /// </summary>
    public int BloomBitsPerKey { get; init; } = 10;

    /// <summary>Merges that run at once.</summary>
    public int MergesMax { get; init; } = 1;

    /// <summary>
    /// Maximum number of open table files, each with a descriptor. 1024 files of 64 MiB are 64 GiB; beyond that, the
    /// least used are closed and reopened.
    /// </summary>
    public int OpenFilesMax { get; init; } = 1024;

    /// <summary>True only for <see cref="RocksOrderedStore.OpenIncomplete"/>.</summary>
    internal bool AllowsMissingFiles { get; init; }

    /// <summary>
    /// Size of a table file in bytes, which is the unit of compaction. Small enough that one compaction is short, large
    /// enough that there are few files.
    /// </summary>
    public long TableFileBytes { get; init; } = 64L << 20;

    /// <summary>
    /// Size of the first sorted level in bytes: four memory tables, so that one compaction can take in all of level 0.
    /// </summary>
    public long LevelBaseBytes { get; init; } = 256L << 20;

    /// <summary>
    /// The requested compression. If the library does not support it, the store uses none; see
    /// <see cref="RocksOrderedStore.Compression"/>.
    /// </summary>
    public RocksCompression Compression { get; init; } = RocksCompression.Lz4;

    /// <summary>
    /// Maximum size of each of RocksDB's own log files in bytes, and how many are kept. Enough to see the last flushes,
    /// without filling the disk.
    /// </summary>
    public long InfoLogBytesMax { get; init; } = 4L << 20;

    public int InfoLogFilesMax { get; init; } = 4;

    /// <summary>
    /// Called when an open store cannot be read, before the reader gets the exception. The reader may also be a merge,
    /// whose failure reaches the writer. Any thread.
    /// </summary>
    public Action<StorageException>? ReadFailed { get; init; }

    /// <summary>Null if the log is not on the store's volume. Flushes and merges then keep large pieces.</summary>
    public TablePacing? Pacing { get; init; }

    /// <summary>Called after each read of <see cref="IOrderedStore.TryGetMany"/> from the disk. Any thread.</summary>
    public Action? ListReadDisk { get; init; }

    /// <summary>Called with the duration of each successful write. Runs on the writing thread.</summary>
    public Action<TimeSpan>? Written { get; init; }

    /// <summary>Called with the duration of each successful flush. Runs on the flushing thread.</summary>
    public Action<TimeSpan>? Flushed { get; init; }

    /// <summary>Called after each requested merge, even if it failed. Runs on the merging thread.</summary>
    public Action<StoreMerge>? Merged { get; init; }

    /// <summary>Called after each attempt to rewrite files of values. Runs on the cleaning or merging thread.</summary>
    public Action<StoreCleaning>? Cleaned { get; init; }

    /// <summary>
    /// Disk space that a merge leaves for the member's growing log: two segments filled between two flushes, and one
    /// started. The manual contains this number.
    /// </summary>
    public long LogReserveBytes { get; init; } = 3 * (64L << 20);

    /// <summary>Resolves the paths of stores and of their copies. By default, no directory is pinned.</summary>
    public PinnedDirectories Pins { get; init; } = new();

    /// <summary>Tests replace this function to simulate a full disk.</summary>
    public Func<string, long> FreeBytes { get; init; } =
        static directory => new OsFileSystem().SpaceOf(directory).FreeBytes;

    /// <summary>Tests replace this function to simulate a disk that can hold no more files.</summary>
    public Func<string, long> FreeInodes { get; init; } =
        static directory =>
            new OsFileSystem().SpaceOf(directory) is { TotalInodes: > 0 } disk ? disk.FreeInodes : long.MaxValue;

    /// <summary>The free inodes that writing table files of this total size requires.</summary>
    public long InodesToWrite(long bytes)
    {
        // Flushes, the log and the member's small files need some inodes meanwhile.
        const int Reserve = 16;
        return Reserve + (bytes / TableSizes.For(bytes, this).TableFileBytes);
    }

    /// <summary>The disk space for a copy of a store. While the copy merges tables, one level exists twice.</summary>
    public long BytesToCopy(long storeBytes) => storeBytes + Math.Min(storeBytes, LevelBaseBytes);

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(WriteBufferBytes, 64L << 10);
        ArgumentOutOfRangeException.ThrowIfLessThan(WriteBuffersMax, 2);
        ArgumentOutOfRangeException.ThrowIfLessThan(WaitingTablesMax, 4);
        ArgumentOutOfRangeException.ThrowIfNegative(BlockCacheBytes);
        ArgumentOutOfRangeException.ThrowIfLessThan(BlockBytes, 512);
        ArgumentOutOfRangeException.ThrowIfNegative(BloomBitsPerKey);
        ArgumentOutOfRangeException.ThrowIfLessThan(MergesMax, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(OpenFilesMax, 16);
        ArgumentOutOfRangeException.ThrowIfLessThan(TableFileBytes, 64L << 10);
        ArgumentOutOfRangeException.ThrowIfLessThan(LevelBaseBytes, TableFileBytes);
        ArgumentOutOfRangeException.ThrowIfLessThan(InfoLogBytesMax, 4L << 10);
        ArgumentOutOfRangeException.ThrowIfLessThan(InfoLogFilesMax, 1);
        ArgumentOutOfRangeException.ThrowIfNegative(LogReserveBytes);
    }
}

/// <summary>The compression of table blocks, with RocksDB's numbers (c.h, rocksdb_*_compression).</summary>
public enum RocksCompression
{
    None = 0,

    /// <summary>About 1 µs per block to decompress. Best for many reads.</summary>
    Lz4 = 4,

    /// <summary>Smaller files than LZ4, for several times its processor time.</summary>
    Zstd = 7,
}
