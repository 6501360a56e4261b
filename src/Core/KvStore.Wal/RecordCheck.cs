using KvStore.Platform;

namespace KvStore.Wal;

/// <summary>
/// Reads the records of an open log from the disk, past the system's cache, and checks their checksums. It opens the
/// files by itself, so a thread other than the log's owner may use it. One thread at a time.
/// </summary>
public sealed class RecordCheck(IFileSystem files, string path, WriteAheadLog log)
{
    /// <summary>The size of the read buffer: below the garbage collector's threshold for large objects.</summary>
    private const int WindowBytes = 64 << 10;

    private readonly LogDirectory _directory = new(files, path);

    /// <summary>
    /// Reads about this many bytes of one segment, and returns the place for the next call, or null at the end of the
    /// synced records. The first place is the default one. Segments that are removed meanwhile are left out.
    /// </summary>
    /// <exception cref="StorageException">A record is damaged, or cannot be read.</exception>
    public LogPlace? Read(LogPlace from, long bytesMax)
    {
        var end = log.SyncedEnd;
        foreach (var name in _directory.List())
        {
            if (name.Sequence < from.Sequence || name.Sequence > end.Sequence)
                continue;
            var offset = name.Sequence == from.Sequence ? from.Offset : 0;
            return ReadSegment(name, offset, end, bytesMax);
        }

        return null;
    }

    private LogPlace? ReadSegment(SegmentName name, long from, LogPlace end, long bytesMax)
    {
        using var file = _directory.OpenForReading(name);
        // The last record of this step may reach to the end of the synced ones, and only whole pages are evicted.
        var syncedEnd = name.Sequence == end.Sequence ? end.Offset : file.Length;
        file.Evict(from, Math.Max(bytesMax, FileWindow.NextPage(syncedEnd) - from));
        var reader = new SegmentReader(file, name.Sequence, WindowBytes) { NextOffset = from };
        for (
            var next = new LogPlace(name.Sequence, from);
            end.IsAfter(next);
            next = next with { Offset = reader.NextOffset }
        )
        {
            if (next.Offset - from >= bytesMax)
                return next;
            if (!reader.MoveNext())
                throw WalErrors.Damaged(_directory.PathOf(name), next.Offset, "a synced record is invalid");
            if ((RecordType)reader.Payload[0] == RecordType.Seal)
                return new LogPlace(name.Sequence + 1, 0);
        }

        return null;
    }
}
