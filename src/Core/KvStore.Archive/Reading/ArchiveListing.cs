using System.Globalization;
using KvStore.Platform;

namespace KvStore.Archive;

/// <summary>
/// Lists the objects of one history, and avoids the names of deleted objects. In a bucket with versions, each of these
/// names keeps a delete marker, which a listing has to pass: 200,000 a day for segments alone.
/// </summary>
/// <remarks>
/// Parts, merged objects and segments have rising numbers, and are deleted from the oldest on. So the listing of a
/// folder begins shortly before the first object that a restore can need, and goes further back only while it finds
/// objects there. Numbers that no listed object has are then searched for. So only a useless object can be missed, such
/// as a segment that a very late upload has created again. Bases (full backups) are listed from the start of their
/// folder, because the name of the oldest base is unknown. That listing passes few delete markers: without gaps, a
/// cluster writes at most one base in five minutes, and the bucket's lifecycle rule removes a deleted base's marker
/// within days after its Object Lock retention has ended.
/// </remarks>
internal sealed class ArchiveListing(IArchiveStore store, ulong history)
{
    private const int NumberDigits = 16;

    /// <summary>The margin is larger than a group of deletions, of which any may have failed.</summary>
    private static readonly NumberedFolder _segments = new(ArchiveNames.Segments, NumberDigits, Margin: 64);

    /// <summary>A merged object normally has fewer than 700 segments, and is named by the first.</summary>
    private static readonly NumberedFolder _merged = new(ArchiveNames.Merged, NumberDigits, Margin: 4096);

    private static readonly NumberedFolder _parts = new(ArchiveNames.Parts, BaseIds.SerialDigits, Margin: 1);

    /// <summary>
    /// The objects, in order within each folder, and the withdrawal markers. Bases are listed before the objects that
    /// they depend on, and merged objects again if segments have gone. So a concurrent writer cannot make an object
    /// look missing.
    /// </summary>
    public (List<ListedObject> Objects, IReadOnlyList<ListedObject> Withdrawals) Read(KeptSegments? kept)
    {
        var baseObjects = ListAll(ArchiveNames.Bases);
        var bases = BasesIn(baseObjects);
        var resume = bases is [var oldest, ..] ? oldest.Resume : 0;
        var parts = ListAround(_parts, FirstSerial(bases));
        var merged = ListAround(_merged, resume);
        var skippedUpTo = kept is { AreSkipped: true } ? kept.Last : 0;
        var segments = new SortedDictionary<string, ListedObject>(StringComparer.Ordinal);
        void AddSegments(IReadOnlyList<ListedObject> found)
        {
            foreach (var listed in found)
                segments[listed.Name] = listed;
        }

        AddSegments(ListAround(_segments, Math.Max(resume, LastNumber(merged)), skippedUpTo));
        if (kept is { AreSkipped: false })
            AddSegments(ListSegments(kept.First, kept.Last));
        var withdrawals = ListAll(ArchiveNames.Withdrawn);

        // Damage keeps segments from being merged, so single segments may lie between merged objects.
        foreach (var (first, last) in Holes([.. merged, .. segments.Values], withdrawals, resume))
            AddSegments(ListSegments(first, last));
        // Segments that are still missing were merged meanwhile, are in an unusually long merged object, or are lost.
        if (Holes([.. merged, .. segments.Values], [], resume).Exists(hole => hole.Last >= resume))
        {
            merged = ListAll(ArchiveNames.Merged);
            withdrawals = ListAll(ArchiveNames.Withdrawn);
        }

        return ([.. baseObjects, .. parts, .. segments.Values, .. merged], withdrawals);
    }

    /// <summary>The number of the last segment that a merged object or a base has; zero if there is none.</summary>
    public long LastSettled()
    {
        var beforeBase = BasesIn(ListAll(ArchiveNames.Bases)) is [.., var newest] ? newest.Resume - 1 : 0;
        return Math.Max(beforeBase, LastNumber(ListFrom(_merged, beforeBase - _merged.Margin)));
    }

    /// <summary>The serial number of the base whose parts are listed first; zero if that base has none.</summary>
    private static long FirstSerial(List<ListedBase> bases)
    {
        var lowest = ulong.MaxValue;
        foreach (var listed in bases)
            lowest = Math.Min(lowest, listed.Id);
        return BaseIds.SerialOf(lowest);
    }

    private List<ListedBase> BasesIn(IReadOnlyList<ListedObject> objects)
    {
        var bases = new List<ListedBase>();
        foreach (var listed in objects)
        {
            if (ArchiveNames.ReadBase(history, listed) is { } found)
                bases.Add(found);
        }

        return bases;
    }

    private long LastNumber(IReadOnlyList<ListedObject> merged)
    {
        var last = 0L;
        foreach (var listed in merged)
            last = Math.Max(last, ArchiveNames.ReadChanges(history, listed)?.Last ?? 0);
        return last;
    }

    /// <summary>
    /// The ranges of segments that are in no object, or only in a withdrawn one. They begin at the first object or at
    /// <paramref name="resume"/>, whichever is earlier, and end at the last object.
    /// </summary>
    private List<(long First, long Last)> Holes(
        List<ListedObject> objects,
        IReadOnlyList<ListedObject> withdrawals,
        long resume
    )
    {
        var withdrawn = new HashSet<string>(StringComparer.Ordinal);
        foreach (var marker in withdrawals)
            withdrawn.Add(ArchiveNames.Moved(history, ArchiveNames.Merged, marker.Name));
        var ranges = new List<(long First, long Last)>();
        foreach (var listed in objects)
        {
            if (ArchiveNames.ReadChanges(history, listed) is { } changes && !withdrawn.Contains(listed.Name))
                ranges.Add((changes.First, changes.Last));
        }

        ranges.Sort();
        var holes = new List<(long First, long Last)>();
        var next = resume == 0 ? long.MaxValue : resume;
        if (ranges.Count > 0)
            next = Math.Min(next, ranges[0].First);
        foreach (var (first, last) in ranges)
        {
            if (first > next)
                holes.Add((next, first - 1));
            next = Math.Max(next, last + 1);
        }

        return holes;
    }

    /// <summary>
    /// Lists a folder from before <paramref name="number"/> to its end. Goes back until the listing begins with a
    /// margin of unused numbers, but not into the numbers up to <paramref name="skippedUpTo"/>.
    /// </summary>
    private IReadOnlyList<ListedObject> ListAround(NumberedFolder folder, long number, long skippedUpTo = 0)
    {
        for (var reach = 2L * folder.Margin; ; reach *= 4)
        {
            var from = Math.Max(number - reach, skippedUpTo + 1);
            var found = ListFrom(folder, from);
            if (from == skippedUpTo + 1 || found.Count == 0)
                return found;
            if (string.CompareOrdinal(found[0].Name, Before(folder, from + folder.Margin)) > 0)
                return found;
        }
    }

    /// <summary>
    /// Lists a range of segments, and at most ten times as many after it. S3 can end a listing only by a prefix, so
    /// this takes the one or two prefixes that cover the range.
    /// </summary>
    private List<ListedObject> ListSegments(long first, long last)
    {
        var block = 1L;
        var digits = NumberDigits;
        for (; block <= last - first && digits > 0; digits--)
            block *= 10;
        var folder = ArchiveNames.Folder(history, ArchiveNames.Segments);
        var after = ArchiveNames.OfSegment(history, first - 1);
        var firstPrefix = Digits(_segments, first)[..digits];
        var lastPrefix = Digits(_segments, last)[..digits];
        List<ListedObject> found = [.. store.List(folder, after, firstPrefix)];
        if (lastPrefix != firstPrefix)
            found.AddRange(store.List(folder, after: "", lastPrefix));
        return found;
    }

    private IReadOnlyList<ListedObject> ListFrom(NumberedFolder folder, long number) =>
        store.List(ArchiveNames.Folder(history, folder.Kind), number <= 1 ? "" : Before(folder, number));

    private IReadOnlyList<ListedObject> ListAll(string kind) => store.List(ArchiveNames.Folder(history, kind), "");

    /// <summary>A name that sorts after all objects with lower numbers, and before all others.</summary>
    private string Before(NumberedFolder folder, long number) =>
        $"{ArchiveNames.Folder(history, folder.Kind)}/{Digits(folder, number - 1)}z";

    private static string Digits(NumberedFolder folder, long number) =>
        number.ToString(CultureInfo.InvariantCulture).PadLeft(folder.Digits, '0');

    /// <summary>
    /// A folder whose names begin with a number. After <paramref name="Margin"/> unused numbers, no earlier object is
    /// expected.
    /// </summary>
    private sealed record NumberedFolder(string Kind, int Digits, int Margin);
}

/// <summary>
/// Segments that are merged, but that the archive store has refused to delete. While it refuses, listings skip them,
/// because they are too many to list each time. Afterwards, listings search for them, because later segments are gone.
/// </summary>
internal sealed record KeptSegments(long First, long Last, bool AreSkipped);
