using KvStore.Platform;

namespace KvStore.Wal;

/// <summary>
/// An empty file whose name says which segment is the newest: <c>0-newest-sequence-firstindex</c>. Without the marker,
/// a log that has lost its end looks like a log that ends there (WAL-6).
/// </summary>
/// <remarks>
/// The marker names a segment only after that segment is durable at its full length. Releases without the marker ignore
/// it, so it may be absent or name an older segment; it then proves nothing. Its name sorts before the segments, so
/// that an interrupted copy of the directory tends to have it.
/// </remarks>
internal sealed class NewestMarker(IFileSystem files, string directory)
{
    private const string Prefix = "0-newest-";

    /// <summary>The newest segment that a marker names, or null if there is no marker.</summary>
    public SegmentName? Read()
    {
        SegmentName? newest = null;
        foreach (var named in List())
        {
            if (newest is null || named.Sequence > newest.Value.Sequence)
                newest = named;
        }

        return newest;
    }

    /// <summary>Lets the marker name a segment, durably. Does nothing if the disk has no room for the name.</summary>
    public void MoveTo(SegmentName newest)
    {
        var present = List();
        if (present.Count == 1 && present[0] == newest)
            return;
        try
        {
            if (present.Count == 1)
            {
                files.Rename(PathOf(present[0]), PathOf(newest));
            }
            else
            {
                Remove();
                files.Create(PathOf(newest)).Dispose();
            }
        }
        catch (StorageException full) when (full.Failure == StorageFailure.NoSpace)
        {
            // The log works without a marker. The next segment or the next start tries again.
            return;
        }

        files.SyncDirectory(directory);
    }

    /// <summary>Removes every marker, durably.</summary>
    public void Remove()
    {
        var present = List();
        foreach (var named in present)
            files.Delete(PathOf(named));
        if (present.Count > 0)
            files.SyncDirectory(directory);
    }

    private string PathOf(SegmentName named) => $"{directory}/{Prefix}{named.ToString()[..^SegmentName.Suffix.Length]}";

    private List<SegmentName> List()
    {
        var found = new List<SegmentName>();
        foreach (var name in files.List(directory))
        {
            var isMarker = name.StartsWith(Prefix, StringComparison.Ordinal);
            if (isMarker && SegmentName.TryParse(name[Prefix.Length..] + SegmentName.Suffix, out var named))
                found.Add(named);
        }

        return found;
    }
}
