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

    /// <summary>Each damaged stretch may cost a read of its whole segment. A disk with more of them is lost.</summary>
    private const int SkipsMax = 64;

    private readonly LogDirectory _directory;
    private readonly WalOptions _options;
    private readonly Replay _replay;
    private readonly List<SegmentName> _stale = [];
    private readonly int _skipsMax;
    private int _skips;
    private SegmentTail _tail;
    private long _provenEnd;
    private StorageException? _lostEnd;
    private StorageException? _finalDamage;

    /// <summary>False after a segment whose last records were damaged.</summary>
    private bool _knowsLastChecksum;

    private LogOpening(LogDirectory directory, WalOptions options, int skipsMax)
    {
        _directory = directory;
        _options = options;
        _skipsMax = skipsMax;
        _replay = new Replay(options.LoadedBytesMax, options.IdentityIfLost);
    }

    public List<SegmentExtent> Segments { get; } = [];

    /// <summary>True if the last segment is sealed, or ends at damage: writing continues in a new one.</summary>
    public bool IsSealed => _replay.IsSealed || _finalDamage is not null;

    public LogMark Mark => _replay.Snapshot;

    public TermRuns Terms => _replay.Terms;

    public EntryLocations Locations => _replay.Locations;

    public long EndOffset { get; private set; }

    public uint LastChecksum { get; private set; }

    /// <summary>Reads and checks the segments. <paramref name="marked"/> is the one that the marker names.</summary>
    public static (LogOpening Opening, WalRecovery Recovered) Read(
        LogDirectory directory,
        WalOptions options,
        List<SegmentName> names,
        SegmentName? marked
    )
    {
        var opening = new LogOpening(directory, options, options.SkipsOldDamage ? SkipsMax : 0);
        if (options.EndsAtDamageAfter is not { } stored)
            return (opening, opening.ReadSegments(names, marked));
        // Only the end of the log shows what a damaged stretch has cost. So each attempt ends one stretch earlier.
        while (true)
        {
            try
            {
                var recovered = opening.ReadSegments(names, marked);
                if (opening._skips == 0 || recovered.Mark <= LogIndex.Max(stored, recovered.WrittenMark))
                    return (opening, recovered);
            }
            catch (StorageException failed) when (opening._skips > 0 && failed.MayBeDamage)
            {
                // The records after the last stretch do not tell how the log ends.
            }

            opening = new LogOpening(directory, options, opening._skips - 1);
        }
    }

    private WalRecovery ReadSegments(List<SegmentName> names, SegmentName? marked)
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
        {
            if (_finalDamage is null)
                ReadOne(names[i], isLast: i == names.Count - 1, marked);
            else
                _stale.Add(names[i]);
        }

        if (_lostEnd is not null && !_options.AcceptsLostEnd)
            throw _lostEnd;
        var recovery = _replay.Finish(_directory, Segments, _tail.TornBytes, _finalDamage ?? _replay.Gap);
        if (_options.Identity is { } expected && expected != recovery.Identity)
            throw new StorageException(
                StorageFailure.Corrupt,
                $"the log belongs to {recovery.Identity}, not to {expected}"
            );
        return recovery with { LostEnd = (_finalDamage ?? _lostEnd)?.Message, EndsAtDamage = _finalDamage is not null };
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
        if (MarkAtHeadOf(names[^1]) is not { } mark)
            return 0;
        var count = 0;
        while (count + 1 < names.Count && names[count + 1].FirstIndex <= mark.Index.Next)
            count++;
        return count;
    }

    private LogMark? MarkAtHeadOf(SegmentName name)
    {
        using var file = _directory.OpenForReading(name);
        var reader = new SegmentReader(file, name.Sequence, HeadBytes);
        try
        {
            return reader.MoveNext() && reader.MoveNext() && reader.MoveNext() ? LogMark.Read(reader.Payload) : null;
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.Io)
        {
            return null;
        }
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

    private void ReadOne(SegmentName name, bool isLast, SegmentName? marked)
    {
        using var file = _directory.OpenForReading(name);
        var reader = new SegmentReader(file, name.Sequence);
        var damage = ReadChain(file, reader, name, isLast);
        if (_knowsLastChecksum && reader.NextOffset > 0 && reader.ChecksumBefore != LastChecksum)
            throw WalErrors.Damaged(_directory.PathOf(name), 0, "the segment does not continue the previous segment");
        while (damage is not null && TrySkip(reader, damage, isLast))
        {
            var skipped = damage;
            var resumedAt = reader.NextOffset;
            damage = ReadChain(file, reader, name, isLast);
            // Unless a record was written after a sync of the damaged place, the records may be those of a torn batch.
            if (damage is null && !_replay.IsSealed && reader.DurableBefore < resumedAt)
                throw skipped;
        }

        _knowsLastChecksum = damage is null;
        if (isLast && damage is null)
            _lostEnd = FindLostEnd(reader, name, marked);
        Segments.Add(new SegmentExtent(name, reader.FileLength));
        EndOffset = reader.NextOffset;
        LastChecksum = reader.LastChecksum;
        _provenEnd = reader.DurableBefore;
    }

    // Replays records up to the segment's seal or the log's end, and returns the damage that comes before those.
    private StorageException? ReadChain(IFile file, SegmentReader reader, SegmentName name, bool isLast)
    {
        var path = _directory.PathOf(name);
        try
        {
            _replay.Read(reader, name, path);
            if (_replay.IsSealed)
                return null;
            if (reader.NextOffset == 0)
                return WalErrors.Damaged(path, 0, "the head of the segment cannot be read");
            if (!isLast)
                return WalErrors.Damaged(
                    path,
                    reader.NextOffset,
                    "no valid record follows, but there is a later segment"
                );
            var tail = SegmentTail.Inspect(reader);
            if (tail.Damage is not null && !(_options.MayGrow && HasGrown(file, name, reader)))
                return WalErrors.Damaged(path, tail.DamageOffset, tail.Damage);
            _tail = tail;
            return null;
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.Io && _options.SkipsOldDamage)
        {
            return failed;
        }
    }

    // True if the reader has moved to a valid record after the damage. Throws if the log must be refused.
    private bool TrySkip(SegmentReader reader, StorageException damage, bool isLast)
    {
        if (_skips == _skipsMax)
        {
            _finalDamage = _options.EndsAtDamageAfter is null ? throw damage : damage;
            return false;
        }

        _skips++;
        _replay.OnGap(damage);
        if (reader.TrySkipDamage())
            return true;
        return isLast ? throw damage : false;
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

    // Reads the logs of releases up to 0.2.1973, which have no marker. They shortened an unsealed segment in two ways,
    // and a crash or a full disk could leave it so. They cut a torn tail off after the last valid record. And they cut
    // the file after its seal before they synced the seal, whose last eight bytes are its type and zeros, or were never
    // written.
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
