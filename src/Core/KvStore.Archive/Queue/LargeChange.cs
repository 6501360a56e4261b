using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// A change that is too large for the ring, such as the deletion of a large prefix. The Apply lane writes it to its own
/// file, in pieces and without a sync, because a copy in memory could exhaust the heap that the batch needs.
/// </summary>
internal static class LargeChange
{
    /// <summary>
    /// Writes the first piece, which is in <paramref name="results"/>, and then the remaining <paramref name="rows"/>
    /// through the same buffer. Returns the change with its length; null if it exceeds the queue's free space
    /// <paramref name="bytesMax"/>, or if the disk fails.
    /// </summary>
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
            // Drop the change. The archive's writer notices that, and reports a gap.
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
            // The leftover file has no header, so it is never read as a change. It is removed with its neighbours after
            // the next start.
        }
    }
}
