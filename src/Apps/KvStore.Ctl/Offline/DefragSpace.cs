using System.IO.Compression;
using KvStore.Platform;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>Refuses `defrag --data-dir` if its copy of the store cannot fit on the disk.</summary>
internal static class DefragSpace
{
    /// <summary>For RocksDB's manifest, options and own log.</summary>
    private const long SmallFilesBytes = 128L << 10;

    public static void Require(DiskSpace disk, IOrderedStore store)
    {
        var bytes = store.Sizes.TotalBytes + SmallFilesBytes;
        // A disk may be full because the files are mostly dead. The copy then needs much less than they take.
        if (disk.FreeBytes < bytes)
            bytes = Math.Min(bytes, CompressedBytes(store) + SmallFilesBytes);
        if (disk.FreeBytes < bytes)
            throw Lack($"at least {Amounts.Bytes(bytes)} of disk space, and {Amounts.Bytes(disk.FreeBytes)}");
        var inodes = new RocksStoreOptions().InodesToWrite(bytes);
        if (disk.TotalInodes > 0 && disk.FreeInodes < inodes)
            throw Lack($"{inodes} inodes, and {disk.FreeInodes}");
    }

    /// <summary>Deflate compresses better than the store's files do, so a copy that fits is not refused.</summary>
    private static long CompressedBytes(IOrderedStore store)
    {
        using var scan = store.Scan([], []);
        using var output = new MemoryStream();
        using var deflate = new DeflateStream(output, new ZLibCompressionOptions { CompressionLevel = 2 });
        var bytes = 0L;
        while (scan.MoveNext())
        {
            deflate.Write(scan.Value);
            bytes += output.Length;
            output.SetLength(0);
        }

        return bytes;
    }

    private static StorageException Lack(string amounts) =>
        new(StorageFailure.NoSpace, $"a copy of the store needs {amounts} are free; the store is unchanged");
}
