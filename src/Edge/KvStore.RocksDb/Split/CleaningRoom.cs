using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>
/// Decides which rewrites of one pass of the cleaner fit on the disk. A rewrite may take the space beyond the log's
/// reserve. It may also borrow from the reserve, because a nearly full disk would otherwise stay full, but only if the
/// removal of its old files will pay that back.
/// </summary>
internal sealed class CleaningRoom(ColumnFamily values, string directory, RocksStoreOptions options)
{
    /// <summary>
    /// The space of a removed file may come back late (<see cref="SpaceRelease"/>). So a pass stops borrowing when
    /// only this share is left of the reserve that it found.
    /// </summary>
    private const double KeptShareMin = 7.0 / 8;

    private const int SegmentsInReserve = 3;

    /// <summary>A rewrite that frees inodes needs only these beside its own: two tables and a new manifest.</summary>
    private const int FlushInodes = 4;

    private readonly long _freeBytesAtStart = options.FreeBytes(directory);

    /// <summary>
    /// The total size of the files that are rewritten together. RocksDB's own merges wait for a run, so a run must be
    /// short. On a nearly full disk, only small files are combined, so that little is borrowed.
    /// </summary>
    public long RunBytesMax
    {
        get
        {
            var bytes = Math.Max(_freeBytesAtStart - options.LogReserveBytes, _freeBytesAtStart / 32);
            return Math.Min(bytes, options.TableFileBytes);
        }
    }

    /// <summary>A scan keeps all files of the moment at which it began.</summary>
    private bool AreReplacedFilesKept =>
        values.Property("rocksdb.total-sst-files-size\0"u8) > values.Property("rocksdb.live-sst-files-size\0"u8);

    public bool Fits(ValueFile[] run)
    {
        var bytes = run.Sum(static file => file.LiveBytesMax);
        var newFiles = bytes == 0 ? 0 : 1 + (bytes / TableSizes.For(bytes, options).TableFileBytes);
        var inodes = newFiles < run.Length ? newFiles + FlushInodes : options.InodesToWrite(bytes);
        if (options.FreeInodes(directory) < inodes)
            return false;
        var free = options.FreeBytes(directory);
        if (bytes == 0 || bytes <= free - options.LogReserveBytes)
            return true;
        var isInDebt = free < Math.Min(_freeBytesAtStart, options.LogReserveBytes) * KeptShareMin;
        return bytes <= BorrowedBytesMax(free) && !isInDebt && !AreReplacedFilesKept && !run.Any(IsInACopy);
    }

    /// <summary>The log may need a new segment at any moment. While one fits, a rewrite leaves room for it.</summary>
    private long BorrowedBytesMax(long freeBytes)
    {
        var segmentBytes = options.LogReserveBytes / SegmentsInReserve;
        return freeBytes >= segmentBytes ? Math.Min(freeBytes - segmentBytes, freeBytes / 2) : freeBytes / 2;
    }

    /// <summary>A copy of the store, such as a backup reads, consists of hard links.</summary>
    private bool IsInACopy(ValueFile file) => HardLinks.CountOf(Path.Join(directory, file.Table.Name)) != 1;
}
