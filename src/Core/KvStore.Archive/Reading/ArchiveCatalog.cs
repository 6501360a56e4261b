using KvStore.Platform;

namespace KvStore.Archive;

/// <summary>The objects of one history (archive folder), as their names describe them.</summary>
internal sealed class ArchiveCatalog
{
    private ArchiveCatalog(ulong history) => History = history;

    public ulong History { get; }

    /// <summary>The complete bases, oldest first.</summary>
    public List<ListedBase> Bases { get; } = [];

    /// <summary>The parts of bases, by the ID of their base.</summary>
    public SortedDictionary<ulong, List<ListedObject>> Parts { get; } = [];

    /// <summary>
    /// The objects that a reader takes segments from, sorted by both their first and their last segment number.
    /// </summary>
    public List<ListedChanges> Changes { get; } = [];

    /// <summary>Redundant objects, each with the object that has all its segments.</summary>
    public List<(ListedChanges Covered, ListedChanges By)> Covered { get; } = [];

    /// <summary>
    /// Bases (full backups) whose manifest was uploaded only after their parts had been deleted as an unfinished
    /// upload. No writer has reported these bases as written.
    /// </summary>
    public List<ListedBase> Abandoned { get; } = [];

    /// <summary>
    /// Maps the ID of each base (full backup) whose upload is marked for deletion (AR-8) to the number of the last part
    /// marked.
    /// </summary>
    public Dictionary<ulong, long> WithdrawnUploads { get; } = [];

    /// <summary>
    /// Maps the name of each merged object that is marked for deletion (AR-8) to the number of its last segment. Most
    /// of these objects are already deleted.
    /// </summary>
    public SortedDictionary<string, long> WithdrawnMerges { get; } = new(StringComparer.Ordinal);

    /// <summary>The highest segment number in <see cref="WithdrawnMerges"/>.</summary>
    public long LastWithdrawn { get; private set; }

    /// <summary>Objects in the history's folders whose names do not match the archive's naming scheme.</summary>
    public List<string> Strangers { get; } = [];

    /// <summary>The highest number of a segment that is known to have existed.</summary>
    public long LastNumber =>
        Math.Max(Changes is [.., var last] ? last.Last : 0, Bases is [.., var newest] ? newest.Resume - 1 : 0);

    public long Bytes { get; private set; }

    public static ArchiveCatalog Read(IArchiveStore store, ulong history, KeptSegments? kept = null)
    {
        var catalog = new ArchiveCatalog(history);
        var changes = new List<ListedChanges>();
        var (objects, withdrawals) = new ArchiveListing(store, history).Read(kept);
        foreach (var listed in objects)
            catalog.Add(listed, changes);
        foreach (var listed in withdrawals)
            catalog.AddWithdrawal(listed);
        for (var slot = catalog.Bases.Count - 1; slot >= 0; slot--)
        {
            if (!catalog.IsAbandoned(slot))
                continue;
            catalog.Abandoned.Add(catalog.Bases[slot]);
            catalog.Bases.RemoveAt(slot);
        }

        changes.Sort(
            static (left, right) =>
                (left.First, -left.Last, !left.IsMerged).CompareTo((right.First, -right.Last, !right.IsMerged))
        );
        var others = changes.FindAll(listed => !catalog.WithdrawnMerges.ContainsKey(listed.Name));
        // Ignore a merged object that is marked for deletion, unless some of its segments exist nowhere else. A
        // release up to 0.2.1037, or a member that saw the marker too late, may have deleted them.
        var usable = changes.FindAll(listed =>
            !catalog.WithdrawnMerges.ContainsKey(listed.Name) || !HasAll(others, listed)
        );
        foreach (var listed in usable)
        {
            if (catalog.Changes is [.., var wider] && listed.Last <= wider.Last)
                catalog.Covered.Add((listed, wider));
            else
                catalog.Changes.Add(listed);
        }

        return catalog;
    }

    /// <summary>The slot in <see cref="Changes"/> of the first object that has this segment or a later one.</summary>
    public int SlotOf(long number)
    {
        var low = 0;
        var high = Changes.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (Changes[middle].Last < number)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    public long BytesOf(ListedBase listed)
    {
        var bytes = 0L;
        foreach (var part in Parts.GetValueOrDefault(listed.Id, []))
            bytes += part.Bytes;
        return bytes;
    }

    /// <summary>
    /// The name of the first missing object that a restore from this base to the end needs; null if none is missing.
    /// </summary>
    public string? FindMissing(ListedBase listed, BaseManifest manifest)
    {
        var parts = Parts.GetValueOrDefault(listed.Id, []);
        for (var i = 0; i < manifest.Parts.Count; i++)
        {
            if (ArchiveNames.OfPart(History, listed.Id, i) is var name && (i >= parts.Count || parts[i].Name != name))
                return name;
        }

        var next = listed.Resume;
        foreach (var changes in Changes[SlotOf(next)..])
        {
            if (changes.First > next)
                return ArchiveNames.OfSegment(History, next);
            next = changes.Last + 1;
        }

        return null;
    }

    /// <summary>
    /// True if a segment with this number or a higher one is unmerged although later segments are merged. Merging skips
    /// segments only where it finds damage (AR-5).
    /// </summary>
    public bool HasUnmergedFrom(long number) =>
        Changes.FindIndex(listed => !listed.IsMerged && listed.First >= number) is >= 0 and var slot
        && slot < Changes.FindLastIndex(static listed => listed.IsMerged);

    private static bool HasAll(List<ListedChanges> sorted, ListedChanges wanted)
    {
        var next = wanted.First;
        foreach (var listed in sorted)
            next = listed.First <= next ? Math.Max(next, listed.Last + 1) : next;
        return next > wanted.Last;
    }

    /// <summary>
    /// True if the parts of this base (full backup) were deleted as an unfinished upload. Normally a deletion marker
    /// shows that, but a release up to 0.2.1037 or a full store may leave none. The base then counts as abandoned if it
    /// has no parts and an earlier base of the same span (gapless range) can restore the same states.
    /// </summary>
    private bool IsAbandoned(int slot)
    {
        var listed = Bases[slot];
        var parts = Parts.GetValueOrDefault(Bases[slot].Id, []).Count;
        return WithdrawnUploads.TryGetValue(listed.Id, out var last)
            ? parts <= last
            : parts == 0 && slot > 0 && Bases[slot - 1].Span == listed.Span;
    }

    private void AddWithdrawal(ListedObject listed)
    {
        var asMerged = listed with { Name = ArchiveNames.Moved(History, ArchiveNames.Merged, listed.Name) };
        if (ArchiveNames.ReadChanges(History, asMerged) is { } merged)
        {
            WithdrawnMerges[merged.Name] = merged.Last;
            LastWithdrawn = Math.Max(LastWithdrawn, merged.Last);
            return;
        }

        var asPart = listed with { Name = ArchiveNames.Moved(History, ArchiveNames.Parts, listed.Name) };
        if (ArchiveNames.ReadPart(History, asPart) is var (id, number))
            WithdrawnUploads[id] = Math.Max(number, WithdrawnUploads.GetValueOrDefault(id));
        else
            Strangers.Add(listed.Name);
    }

    private void Add(ListedObject listed, List<ListedChanges> changes)
    {
        Bytes += listed.Bytes;
        if (ArchiveNames.ReadChanges(History, listed) is { } segments)
            changes.Add(segments);
        else if (ArchiveNames.ReadBase(History, listed) is { } found)
            Bases.Add(found);
        else if (ArchiveNames.ReadPart(History, listed) is not var (id, _))
            Strangers.Add(listed.Name);
        else if (!Parts.TryAdd(id, [listed]))
            Parts[id].Add(listed);
    }
}
