using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// A change that is too large for the ring, such as the deletion of a large prefix. The Apply lane writes it to a file
/// of its own, in pieces and without a sync. A copy in memory could take the heap that the batch needs.
/// </summary>
internal static class LargeChange
{
    /// <summary>
    /// Returns the change with its length. Null if it is larger than <paramref name="bytesMax"/>, or if the disk fails.
    /// </summary>
    /// <param name="directory">The queue.</param>
    /// <param name="change">Its head.</param>
    /// <param name="results">Has the first piece, and takes the others.</param>
    /// <param name="rows">The rows after the first piece.</param>
    /// <param name="bytesMax">The free space in the queue.</param>
    public static QueuedChange? TryWrite(
        QueueDirectory directory,
        QueuedChange change,
        ByteWriter results,
        StoreBatch.Reader rows,
        long bytesMax
    )
    {
        var path = directory.PathOf(change.Point.Index);
        try
        {
            var limit = Math.Min(bytesMax, Array.MaxLength / 2);
            var fits = results.WrittenCount <= bytesMax;
            if (fits && TryWrite(directory.Files, path, change, results, rows, limit) is { } written)
                return written;
        }
        catch (StorageException)
        {
            // The archive notices the missing change, and reports a gap.
        }

        TryDelete(directory.Files, path);
        return null;
    }

    private static QueuedChange? TryWrite(
        IFileSystem files,
        string path,
        QueuedChange change,
        ByteWriter results,
        StoreBatch.Reader rows,
        long bytesMax
    )
    {
        using var file = files.Create(path);
        var length = 0;
        var sum = 0u;
        var pieceBytes = results.WrittenCount / 2;
        while (results.WrittenCount > 0)
        {
            if (length + results.WrittenCount > bytesMax)
                return null;
            file.WriteAt(QueuedChange.HeadBytes + length, results.WrittenSpan);
            length += results.WrittenCount;
            sum = Crc32C.Append(sum, results.WrittenSpan);
            results.Clear();
            ArchivedChange.WriteResults(results, ref rows, pieceBytes);
        }

        Span<byte> head = stackalloc byte[QueuedChange.HeadBytes];
        change = (change with { ResultBytes = length }).WithSums(sum);
        change.Write(head);
        file.WriteAt(0, head);
        return change;
    }

    private static void TryDelete(IFileSystem files, string path)
    {
        try
        {
            if (files.Exists(path))
                files.Delete(path);
        }
        catch (StorageException)
        {
            // It has no head, so nobody takes it for a change. It goes with the files around it after the next start.
        }
    }
}
