using KvStore.Platform;

namespace KvStore.Wal;

/// <summary>
/// Reads an existing log, repairs its end and returns the position where writing continues. It changes nothing on disk until the
/// whole log is checked, so a log that is refused can still be examined.
/// </summary>
internal sealed class LogOpening
{
    private readonly LogDirectory _directory;
    private readonly WalOptions _options;
    private readonly Replay _replay;
    private readonly List<SegmentName> _stale = [];
    private SegmentTail _tail;
    private long _provenEnd;

    public LogOpening(LogDirectory directory, WalOptions options)
    {
        _directory = directory;
        _options = options;
        _replay = new Replay(options.LoadedBytesMax);
    }

    public List<SegmentExtent> Segments { get; } = [];

    /// <summary>The last segment; null before it is read.</summary>
    public IFile? LastFile { get; private set; }

    /// <summary>True if the last segment is sealed: writing continues in a new one.</summary>
    public bool IsSealed => _replay.IsSealed;

    public WalSnapshot Mark => _replay.Snapshot;

    public EntryPlaces Places => _replay.Places;

    public long EndOffset { get; private set; }

    public uint LastChecksum { get; private set; }

    public WalRecovery Run(List<SegmentName> names)
    {
        ReadAll(NewestRun(names));
        var recovery = _replay.Finish(_directory, _tail.TornBytes);
        if (_options.Identity is { } expected && expected != recovery.Identity)
            throw new StorageException(StorageFailure.Corrupt, $"the log belongs to {recovery.Identity}, not to {expected}");
        foreach (var name in _stale)
            _directory.Remove(name);
        _directory.Sync();
        MakeEndDurable(LastFile!);
        return recovery;
    }

    // A crash during the removal of old segments may leave any of them. So the log is the newest run without a gap, and older files
    // are deleted. Whether the run reaches back to the snapshot mark is checked after reading it.
    private List<SegmentName> NewestRun(List<SegmentName> names)
    {
        var start = names.Count - 1;
        while (start > 0 && names[start - 1].Sequence + 1 == names[start].Sequence)
            start--;
        if (start > 0 && names[start - 1].Sequence == names[start].Sequence)
            throw WalErrors.Damaged(_directory.PathOf(names[start]), 0, "two segments have the same sequence number");
        _stale.AddRange(names[..start]);
        return names[start..];
    }

    private void ReadAll(List<SegmentName> names)
    {
        for (var i = 0; i < names.Count; i++)
        {
            var isLast = i == names.Count - 1;
            var file = _directory.Open(names[i]);
            try
            {
                ReadOne(file, names[i], isLast);
            }
            catch
            {
                file.Dispose();
                throw;
            }

            if (isLast)
                LastFile = file;
            else
                file.Dispose();
        }
    }

    private void ReadOne(IFile file, SegmentName name, bool isLast)
    {
        var reader = new SegmentReader(file, name.Sequence);
        var path = _directory.PathOf(name);
        _replay.Read(reader, name, path);
        if (Segments.Count > 0 && reader.ChecksumBefore != LastChecksum)
            throw WalErrors.Damaged(path, 0, "the segment does not continue the previous segment");
        if (!isLast && !_replay.IsSealed)
            throw WalErrors.Damaged(path, reader.NextOffset, "no valid record follows, but there is a later segment");
        if (!_replay.IsSealed)
            _tail = SegmentTail.Inspect(reader);
        if (_tail.Damage is not null)
            throw WalErrors.Damaged(path, _tail.DamageOffset, _tail.Damage);
        Segments.Add(new SegmentExtent(name, reader.FileLength));
        EndOffset = reader.NextOffset;
        LastChecksum = reader.LastChecksum;
        _provenEnd = reader.DurableBefore;
    }

    // Records after the last proven sync may exist only in the page cache, left by a process that was killed or whose sync failed.
    // They are written again, so that the next sync writes them to the disk (D3). The incomplete rest is removed and reads as zeros again.
    private void MakeEndDurable(IFile file)
    {
        var window = new FileWindow(file);
        const int ChunkBytes = 1 << 20;
        for (var offset = _provenEnd; offset < Math.Min(EndOffset, window.Length); offset += ChunkBytes)
            file.WriteAt(offset, window.At(offset, (int)Math.Min(ChunkBytes, Math.Min(EndOffset, window.Length) - offset)));
        if (_tail.TornBytes > 0)
            file.Truncate(EndOffset);
        if (!IsSealed && file.Length < _options.SegmentBytes)
            file.Preallocate(_options.SegmentBytes);
        file.Sync();
        Segments[^1] = Segments[^1] with { Bytes = file.Length };
    }
}
