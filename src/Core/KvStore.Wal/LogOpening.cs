using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// Reads an existing log, and later repairs its end. Reading changes nothing on disk, so a refused log can still be
/// examined (DAMAGE-2). Segments before the snapshot mark, kept for lagging members, are not read.
/// </summary>
internal sealed class LogOpening
{
    /// <summary>Usually enough for the three records with which a segment begins.</summary>
    private const int HeadBytes = 4096;

    private const int ChunkBytes = 1 << 20;

    private readonly LogDirectory _directory;
    private readonly WalOptions _options;
    private readonly Replay _replay;
    private readonly List<SegmentName> _stale = [];
    private SegmentTail _tail;
    private long _provenEnd;
    private StorageException? _lostEnd;

    public LogOpening(LogDirectory directory, WalOptions options)
    {
        _directory = directory;
        _options = options;
        _replay = new Replay(options.LoadedBytesMax);
    }

    public List<SegmentExtent> Segments { get; } = [];

    /// <summary>True if the last segment is sealed: writing continues in a new one.</summary>
    public bool IsSealed => _replay.IsSealed;

    public LogMark Mark => _replay.Snapshot;

    public TermRuns Terms => _replay.Terms;

    public EntryLocations Locations => _replay.Locations;

    public long EndOffset { get; private set; }

    public uint LastChecksum { get; private set; }

    /// <summary>Reads and checks the segments. <paramref name="marked"/> is the one that the marker names.</summary>
    public WalRecovery Read(List<SegmentName> names, SegmentName? marked)
    {
        names = NewestRun(names);
        var kept = CountKept(names);
        // If the disk has no spare space, drop the segments that are kept only for lagging members: this member may
        // need the space to start at all.
        if (kept > 0 && _directory.Space().SpareBytes(heldBytes: 0, _options.SegmentBytes, storeFileBytes: 0) == 0)
            _stale.AddRange(names[..kept]);
        else
            Measure(names[..kept]);
        for (var i = kept; i < names.Count; i++)
            ReadOne(names[i], isFirst: i == kept, isLast: i == names.Count - 1, marked);
        if (_lostEnd is not null && !_options.AcceptsLostEnd)
            throw _lostEnd;
        var recovery = _replay.Finish(_directory, Segments, _tail.TornBytes);
        if (_options.Identity is { } expected && expected != recovery.Identity)
            throw new StorageException(
                StorageFailure.Corrupt,
                $"the log belongs to {recovery.Identity}, not to {expected}"
            );
        return recovery with { LostEnd = _lostEnd?.Message };
    }

    /// <summary>Removes needless files and makes the log's end durable. Returns the last segment, open.</summary>
    public IFile Repair()
    {
        foreach (var name in _stale)
            _directory.Remove(name);
        _directory.Sync();
        var file = _directory.Open(Segments[^1].Name);
        try
        {
            MakeEndDurable(file);
            _directory.Marker.MoveTo(Segments[^1].Name);
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    // Returns the newest consecutively numbered segments, and lists older ones for deletion: a crash while removing old
    // segments may leave any of them. That the result reaches the snapshot mark is checked later.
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

    /// <summary>
    /// The number of segments that end before the snapshot mark, as read from the last segment's first records. Zero if
    /// those are damaged.
    /// </summary>
    private int CountKept(List<SegmentName> names)
    {
        if (names.Count == 1)
            return 0;
        using var file = _directory.OpenForReading(names[^1]);
        var reader = new SegmentReader(file, names[^1].Sequence, HeadBytes);
        if (
            !(reader.MoveNext() && reader.MoveNext() && reader.MoveNext())
            || LogMark.Read(reader.Payload) is not { } mark
        )
            return 0;
        var count = 0;
        while (count + 1 < names.Count && names[count + 1].FirstIndex <= mark.Index.Next)
            count++;
        return count;
    }

    private void Measure(List<SegmentName> names)
    {
        foreach (var name in names)
        {
            if (name.FirstIndex == LogIndex.Zero)
                throw WalErrors.Damaged(_directory.PathOf(name), 0, "the name of the segment is invalid");
            using var file = _directory.OpenForReading(name);
            Segments.Add(new SegmentExtent(name, file.Length));
        }
    }

    private void ReadOne(SegmentName name, bool isFirst, bool isLast, SegmentName? marked)
    {
        using var file = _directory.OpenForReading(name);
        var reader = new SegmentReader(file, name.Sequence);
        var path = _directory.PathOf(name);
        _replay.Read(reader, name, path);
        if (!isFirst && reader.ChecksumBefore != LastChecksum)
            throw WalErrors.Damaged(path, 0, "the segment does not continue the previous segment");
        if (!isLast && !_replay.IsSealed)
            throw WalErrors.Damaged(path, reader.NextOffset, "no valid record follows, but there is a later segment");
        if (!_replay.IsSealed)
            _tail = SegmentTail.Inspect(reader);
        if (_tail.Damage is not null && !(_options.MayGrow && HasGrown(file, name, reader)))
            throw WalErrors.Damaged(path, _tail.DamageOffset, _tail.Damage);
        if (isLast)
            _lostEnd = FindLostEnd(reader, name, marked);
        Segments.Add(new SegmentExtent(name, reader.FileLength));
        EndOffset = reader.NextOffset;
        LastChecksum = reader.LastChecksum;
        _provenEnd = reader.DurableBefore;
    }

    // True if a new read finds the chain of records continued. The reader has then seen a write in progress.
    private static bool HasGrown(IFile file, SegmentName name, SegmentReader earlier)
    {
        var reader = new SegmentReader(file, name.Sequence) { NextOffset = earlier.NextOffset };
        return reader.MoveNext() && reader.ChecksumBefore == earlier.LastChecksum;
    }

    // Looks for proof that the log once went on after the records of its last segment (WAL-6).
    private StorageException? FindLostEnd(SegmentReader last, SegmentName name, SegmentName? marked)
    {
        if (marked is { } newest && newest.Sequence > name.Sequence)
            return WalErrors.Damaged(_directory.PathOf(newest), 0, "the newest segment is missing");
        if (IsSealed || last.FileLength >= _options.SegmentBytes)
            return null;
        // If unused space follows the last record, the file has lost only unused space.
        if (_tail.TornBytes == 0 && last.FileLength - last.NextOffset >= RecordFrame.HeaderBytes)
            return null;
        if (marked != name && MayBeShortenedByEarlierRelease(last))
            return null;
        return WalErrors.Damaged(
            _directory.PathOf(name),
            last.FileLength,
            $"the newest segment ends here, but it had {_options.SegmentBytes} bytes, so synced records may be lost"
        );
    }

    // Releases without the marker shortened an unsealed segment in two ways, and a crash or a full disk could leave it
    // so. They cut a torn tail off after the last valid record. And they cut the file after its seal before they synced
    // the seal, whose last eight bytes are its type and zeros, or were never written.
    private static bool MayBeShortenedByEarlierRelease(SegmentReader last)
    {
        if (last.FileLength == last.NextOffset)
            return true;
        if (last.FileLength % RecordFrame.Alignment != 0)
            return false;
        var end = last.Bytes(last.FileLength - RecordFrame.Alignment, RecordFrame.Alignment);
        return end[0] is 0 or (byte)RecordType.Seal && !end[1..].ContainsAnyExcept((byte)0);
    }

    // Rewrites the records that are not known to be synced, so that the next sync covers them: a kill or a failed sync
    // may have left them only in the page cache (D3). A torn tail is overwritten with zeros, not cut off (WAL-6).
    private void MakeEndDurable(IFile file)
    {
        var window = new FileWindow(file);
        var end = Math.Min(EndOffset, window.Length);
        for (var offset = _provenEnd; offset < end; offset += ChunkBytes)
            file.WriteAt(offset, window.At(offset, (int)Math.Min(ChunkBytes, end - offset)));
        var zeros = new byte[Math.Min(ChunkBytes, _tail.TornBytes)];
        for (var done = 0L; done < _tail.TornBytes; done += ChunkBytes)
            file.WriteAt(EndOffset + done, zeros.AsSpan(0, (int)Math.Min(ChunkBytes, _tail.TornBytes - done)));
        if (!IsSealed && file.Length < _options.SegmentBytes)
            file.Preallocate(_options.SegmentBytes);
        file.Sync();
        Segments[^1] = Segments[^1] with { Bytes = file.Length };
    }
}
