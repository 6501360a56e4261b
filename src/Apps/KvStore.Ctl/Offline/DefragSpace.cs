using KvStore.Platform;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>Checks that the copy which `defrag --data-dir` makes will fit on the disk.</summary>
internal static class DefragSpace
{
    /// <summary>For RocksDB's manifest, options and own log.</summary>
    private const long SmallFilesBytes = 1L << 20;

    public static void Require(DiskSpace disk, IOrderedStore store)
    {
        var bytes = store.Sizes.TotalBytes + SmallFilesBytes;
        // A disk may be full because the files are mostly dead. The copy then needs much less than they take.
        if (disk.FreeBytes < bytes)
            bytes = Math.Min(bytes, RecordBytes(store) + SmallFilesBytes);
        if (disk.FreeBytes < bytes)
            throw Lack($"up to {Amounts.Bytes(bytes)} of disk space, and {Amounts.Bytes(disk.FreeBytes)}");
        var inodes = new RocksStoreOptions().InodesToWrite(bytes);
        if (disk.TotalInodes > 0 && disk.FreeInodes < inodes)
            throw Lack($"{inodes} inodes, and {disk.FreeInodes}");
    }

    private static long RecordBytes(IOrderedStore store)
    {
        using var scan = store.Scan([], []);
        var bytes = 0L;
        while (scan.MoveNext())
            bytes += scan.Key.Length + scan.Value.Length;
        return bytes;
    }

    private static StorageException Lack(string amounts) =>
        new(StorageFailure.NoSpace, $"a copy of the store needs {amounts} are free; the store is unchanged");
}
