using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>Joins segments into merged objects, byte for byte. So their times and hashes stay, and no key is needed. The upkeep's thread only.</summary>
/// <remarks>
/// AR-5: a segment is merged only if the next one follows it. A writer that was held up may have created a deleted number again (AR-2),
/// and such a segment has no successor.
/// </remarks>
internal sealed class SegmentMerger(ArchivePlatform platform, int objectBytes, ByteWriter joined)
{
    private long _first;
    private FrameHeader? _last;

    /// <summary>The highest number of a segment that was found missing or damaged.</summary>
    public long LastDamaged { get; private set; }

    public IEnumerable<TimeSpan> Run(ArchiveCatalog catalog)
    {
        joined.Clear(2 * objectBytes);
        var done = Math.Max(LastDamaged, catalog.Changes.FindLast(static listed => listed.IsMerged)?.Last ?? 0);
        var segments = catalog.Changes.FindAll(listed => listed.First > done);
        ArchiveFrame? held = null;
        foreach (var listed in segments.Count > 1 ? segments : [])
        {
            var next = TryRead(catalog.History, listed);
            var follows = held is not null && next is not null && next.Follows(held);
            if (held is not null && next is not null && !follows)
                OnDamage(next.Header.Number - 1, $"{next.Source} does not follow {held.Source}");
            if (!follows || joined.WrittenCount + held!.Bytes.Length > objectBytes)
                Flush();
            if (follows)
                Add(held!);
            held = next;
            yield return TimeSpan.Zero;
        }

        Flush();
    }

    public void OnDamage(long number, string message)
    {
        LastDamaged = Math.Max(LastDamaged, number);
        platform.OnEvent(ArchiveEvent.FoundDamage, message);
    }

    private ArchiveFrame? TryRead(ulong history, ListedChanges listed)
    {
        // It was just listed, so another member has merged and deleted it.
        var content = platform.Store.Read(listed.Name) ?? throw ArchiveException.Missing(listed.Name);
        try
        {
            return ArchiveFrame.Split(listed.Name, content, FrameKind.Segment, history, listed.First, listed.Last)[0];
        }
        catch (ArchiveException unreadable)
        {
            OnDamage(listed.Last, unreadable.Message);
            return null;
        }
    }

    private void Add(ArchiveFrame segment)
    {
        if (joined.WrittenCount == 0)
            _first = segment.Header.Number;
        joined.Write(segment.Bytes.Span);
        _last = segment.Header;
    }

    private void Flush()
    {
        if (joined.WrittenCount == 0)
            return;
        var name = ArchiveNames.OfMerged(_last!.History, _first, _last.Number, _last.Time);
        // If it exists, another member has joined the same segments. It is read back before they are deleted.
        if (platform.Store.TryCreate(name, joined.WrittenMemory))
            platform.OnEvent(ArchiveEvent.Merged, name);
        joined.Clear();
    }
}
