using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>Reads entries of an open log from its files, and checks each record as the start does.</summary>
internal static class EntryReading
{
    /// <summary>A few reads for each run, and below the garbage collector's threshold for large objects.</summary>
    private const int WindowBytes = 64 << 10;

    /// <summary>Adds the entries from an index to the end of its run, but none after <paramref name="last"/>.</summary>
    public static void ReadRun(LogDirectory directory, EntryPlaces places, LogIndex from, LogIndex last, List<LogEntry> destination)
    {
        var (start, end) = places.RunOf(from);
        using var file = directory.OpenForReading(start.Segment);
        var reader = new SegmentReader(file, start.Segment.Sequence, WindowBytes) { NextOffset = start.Offset };
        for (var index = start.Index; index <= LogIndex.Min(end, last);)
        {
            if (!reader.MoveNext())
                throw WalErrors.Damaged(directory.PathOf(start.Segment), reader.NextOffset, $"entry {index} cannot be read");
            if ((RecordType)reader.Payload[0] != RecordType.Entry)
                continue;
            if (index >= from)
            {
                destination.Add(Replay.EntryOf(reader.Payload));
                Check.That(destination[^1].Index == index, "the entries of a run follow each other");
            }

            index = index.Next;
        }
    }
}
