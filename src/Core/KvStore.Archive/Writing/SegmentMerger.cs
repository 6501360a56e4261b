using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Concatenates segments into merged objects, byte for byte, so their times and hashes stay, and no encryption key is
/// needed. The archive's maintenance thread only.
/// </summary>
/// <remarks>
/// AR-5: a segment is merged only if the next segment names it as its predecessor. A delayed writer may have reused the
///   number of a deleted segment (AR-2), and no segment names such a one.
/// </remarks>
internal sealed class SegmentMerger(ArchivePlatform platform, ArchiveOptions options, ByteWriter joined)
{
    private readonly List<(string Name, Instant Created, bool IsFirstAttempt)> _created = [];
    private int _objectsMax = int.MaxValue;
    private long _first;
    private FrameHeader? _last;

    /// <summary>The highest number of a segment that was found missing or damaged.</summary>
    public long LastDamaged { get; private set; }

    public IEnumerable<TimeSpan> Run(ArchiveCatalog catalog)
    {
        joined.Clear(2 * options.ObjectBytes);
        _created.Clear();
        // While the store is nearly full, merge no more until the segments that were already merged are deleted.
        if (
            _objectsMax != int.MaxValue
            && catalog.Covered.Exists(pair => !catalog.WithdrawnMerges.ContainsKey(pair.By.Name))
        )
            yield break;
        var done = Math.Max(LastDamaged, catalog.Changes.FindLast(static listed => listed.IsMerged)?.Last ?? 0);
        var segments = catalog.Changes.FindAll(listed => listed.First > done);
        ArchiveFrame? held = null;
        foreach (var (listed, content) in Fetch(segments.Count > 1 ? segments : []))
        {
            var next = TrySplit(catalog.History, listed, content);
            var follows = held is not null && next is not null && next.Follows(held);
            if (held is not null && next is not null && !follows)
                OnDamage(next.Header.Number - 1, $"{next.Source} does not follow {held.Source}");
            if (!follows || joined.WrittenCount + held!.Bytes.Length > options.ObjectBytes)
                Flush(catalog, canGrow: follows);
            if (follows)
                Add(held!);
            held = next;
            if (_created.Count >= _objectsMax)
                yield break;
            yield return TimeSpan.Zero;
        }

        Flush(catalog, canGrow: false);
        _objectsMax = int.MaxValue;
    }

    public void OnDamage(long number, string message)
    {
        LastDamaged = Math.Max(LastDamaged, number);
        platform.OnEvent(ArchiveEvent.FoundDamage, message);
    }

    /// <summary>
    /// Call this when merging has filled the archive store. Deletes the objects just merged, unless another member may
    /// already rely on them (AR-8). Later attempts create at most half as many merged objects each, until all segments
    /// are merged.
    /// </summary>
    public void GiveBack(ulong history)
    {
        _objectsMax = Math.Max(_created.Count / 2, 1);
        // Delete the newest first, because all segments before a merged object count as merged. Keep an object whose
        // segments were also in an earlier merged object: older releases start the grace period before a segment's
        // deletion at its first merge.
        while (
            _created is [.., (var name, var created, IsFirstAttempt: true)]
            && IsYoung(created)
            && platform.TryWithdraw(history, name)
            && IsYoung(created)
        )
        {
            platform.Store.Delete(name);
            _created.RemoveAt(_created.Count - 1);
        }
    }

    private bool IsYoung(Instant created) => platform.Node.Now - created < options.DeletionGrace / 2;

    private IEnumerable<(ListedChanges, byte[])> Fetch(List<ListedChanges> segments)
    {
        for (var first = 0; first < segments.Count; )
        {
            var count = 1;
            var bytes = segments[first].Bytes;
            while (first + count < segments.Count && count < options.CallsAtOnce)
            {
                bytes += segments[first + count].Bytes;
                if (bytes > 2 * options.ObjectBytes)
                    break;
                count++;
            }

            var names = segments.GetRange(first, count).ConvertAll(static listed => listed.Name);
            // If a segment that was just listed is missing, another member has merged and deleted it.
            foreach (var content in platform.Store.ReadAll(names))
            {
                var listed = segments[first++];
                yield return (listed, content ?? throw ArchiveException.Missing(listed.Name));
            }
        }
    }

    private ArchiveFrame? TrySplit(ulong history, ListedChanges listed, byte[] content)
    {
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
        Check.That(
            joined.WrittenCount == 0 || segment.Header.Number == _last!.Number + 1,
            "AR-5: a merged object has segments in a row"
        );
        if (joined.WrittenCount == 0)
            _first = segment.Header.Number;
        joined.Write(segment.Bytes.Span);
        _last = segment.Header;
    }

    /// <summary>
    /// Uploads the joined segments as one object, named by their range of numbers. If that name is marked for deletion,
    /// nothing is uploaded now: either one more segment is added, which changes the name, or the segments wait for the
    /// next merge.
    /// </summary>
    private void Flush(ArchiveCatalog catalog, bool canGrow)
    {
        if (joined.WrittenCount == 0)
            return;
        var name = ArchiveNames.OfMerged(_last!.History, _first, _last.Number, _last.Time);
        var isWithdrawn = catalog.WithdrawnMerges.ContainsKey(name);
        if (isWithdrawn && canGrow)
            return;
        // If the object exists, another member has merged the same segments. It is read back before they are deleted.
        var started = platform.Node.Now;
        if (!isWithdrawn && platform.Store.TryCreate(name, joined.WrittenMemory))
        {
            _created.Add((name, started, _first > catalog.LastWithdrawn));
            platform.OnEvent(ArchiveEvent.Merged, name);
        }

        joined.Clear();
    }
}
