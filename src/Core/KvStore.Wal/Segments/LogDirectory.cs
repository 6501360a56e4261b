using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// The files of a log. A segment gets its final name only after its head is on disk, so a segment with that name always
/// has a valid head.
/// </summary>
internal sealed class LogDirectory
{
    private const string LockName = "LOCK";

    private readonly IFileSystem _fileSystem;
    private readonly string _path;

    public LogDirectory(IFileSystem fileSystem, string path)
    {
        _fileSystem = fileSystem;
        _path = path;
        Marker = new NewestMarker(fileSystem, path);
    }

    public string Path => _path;

    public NewestMarker Marker { get; }

    public string PathOf(SegmentName name) => $"{_path}/{name}";

    /// <summary>The path of a missing segment, with a wildcard for the part of its name that is unknown.</summary>
    public string PathOfMissing(ulong sequence) =>
        sequence == 1
            ? PathOf(new SegmentName(sequence, new LogIndex(1)))
            : FormattableString.Invariant($"{_path}/{sequence:x16}-*{SegmentName.Suffix}");

    /// <summary>
    /// Creates the directory and makes its name durable. Syncs an existing one too, because a failed start may have
    /// created it.
    /// </summary>
    public void Ensure()
    {
        _fileSystem.CreateDirectory(_path);
        var slash = _path.LastIndexOf('/');
        if (slash > 0)
            _fileSystem.SyncDirectory(_path[..slash]);
    }

    public IDisposable Lock() => _fileSystem.Lock($"{_path}/{LockName}");

    /// <summary>The segments ordered by sequence number; other files are ignored.</summary>
    public List<SegmentName> List()
    {
        var names = new List<SegmentName>();
        foreach (var name in _fileSystem.List(_path))
        {
            if (SegmentName.TryParse(name, out var segment))
                names.Add(segment);
        }

        names.Sort(static (left, right) => left.Sequence.CompareTo(right.Sequence));
        return names;
    }

    /// <summary>Removes segments that a crash left without their final name.</summary>
    public void RemoveUnfinished()
    {
        foreach (var name in _fileSystem.List(_path))
        {
            if (name.EndsWith(SegmentName.UnfinishedSuffix, StringComparison.Ordinal))
                _fileSystem.Delete($"{_path}/{name}");
        }
    }

    public DiskSpace Space() => _fileSystem.SpaceOf(_path);

    public IFile Open(SegmentName name) => _fileSystem.Open(PathOf(name));

    public IFile OpenForReading(SegmentName name) => _fileSystem.OpenForReading(PathOf(name));

    /// <summary>
    /// Creates the newest segment with its head. The file and its name are durable when this returns (D5).
    /// </summary>
    public IFile Begin(SegmentName name, long length, ReadOnlySpan<byte> head)
    {
        var unfinished = PathOf(name) + SegmentName.UnfinishedSuffix;
        var file = _fileSystem.Create(unfinished);
        try
        {
            file.Preallocate(length);
            file.WriteAt(0, head);
            file.Sync();
            _fileSystem.Rename(unfinished, PathOf(name));
            _fileSystem.SyncDirectory(_path);
            Marker.MoveTo(name);
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    public void Remove(SegmentName name) => _fileSystem.Delete(PathOf(name));

    /// <summary>
    /// Syncs the directory, because a segment found at the start may have been renamed without a sync.
    /// </summary>
    public void Sync() => _fileSystem.SyncDirectory(_path);
}

internal static class WalErrors
{
    /// <summary>
    /// Refuses to start on a damaged log. The message names the file and the offset, so that an operator can examine
    /// them (D2).
    /// </summary>
    public static StorageException Damaged(string path, long offset, string what) =>
        new(StorageFailure.Corrupt, $"the log is damaged: {path}, offset {offset}: {what}");
}
