using KvStore.Node;
using KvStore.Platform;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>Estimates the disk space that `member recover` needs beside the old data.</summary>
internal static class RecoverySpace
{
    /// <summary>For RocksDB's manifest, options and own log, and for the member's small files.</summary>
    private const long SmallFilesBytes = 4L << 20;

    /// <summary>Says where space is missing, or returns null if there is enough.</summary>
    public static string? Lack(IFileSystem files, NodeOptions member, long storeBytes)
    {
        var dataBytes = new RocksStoreOptions().BytesToCopy(storeBytes) + SmallFilesBytes;
        var logBytes = member.Wal.SegmentBytes;
        // A log with a directory of its own is written beside that directory, which may be on the same disk.
        var logParent = Path.GetDirectoryName(member.WalDirectory)!;
        var isOneDisk = files.SpaceOf(logParent).TotalBytes == files.SpaceOf(member.DataDirectory).TotalBytes;
        return isOneDisk
            ? Lack(files, dataBytes + logBytes, member.DataDirectory)
            : Lack(files, dataBytes, member.DataDirectory) ?? Lack(files, logBytes, logParent);
    }

    private static string? Lack(IFileSystem files, long neededBytes, string directory)
    {
        var freeBytes = files.SpaceOf(directory).FreeBytes;
        return freeBytes < neededBytes
            ? $"the recovery needs about {Amounts.Bytes(neededBytes)} of free space in {directory}, which has {Amounts.Bytes(freeBytes)}"
            : null;
    }
}
