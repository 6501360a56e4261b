using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// The raft log of one member on disk: entries, hard state and snapshot marks, in segments. The entries after the mark
/// are read at the start. Earlier ones may be kept for members that are behind; they cost neither memory nor time at
/// the start (ADR 0060).
/// </summary>
/// <remarks>
/// <para>Invariants. WAL-1: the next <see cref="Open"/> finds everything appended before a successful
/// <see cref="Sync"/>, after any crash. WAL-2: after a failed call, nothing more is written; the process stops and
/// reads the log again at its next start. WAL-3: a segment is sealed and synced before the next one starts, so only the
/// last segment can have a torn end. WAL-4: every segment starts with the hard state and the mark, so that older
/// segments can be removed. WAL-5: a damaged record that was synced is never used: the start or the read that meets it
/// fails, except as in WAL-8. WAL-6: an unsealed segment is never shortened, and <see cref="NewestMarker"/> names the
/// newest segment. So a newest segment that is cut or missing is refused, too (DAMAGE-1). WAL-7: nothing on disk
/// changes before <see cref="BeginWriting"/> (DAMAGE-2). WAL-8: a start may skip damage if later records tell the hard
/// state and the last entry, and all lost entries are committed. The log then begins after them
/// (<see cref="Replay"/>). WAL-9: a segment is removed only if the files that stay tell a start all that the removed
/// one did. What this process only remembers does not count.</para>
/// <para>One thread (the Log lane). <see cref="RecordFrame"/> shows the format; <see cref="SegmentTail"/> explains how
/// a torn end is handled.</para>
/// </remarks>
public sealed class WriteAheadLog : IDisposable
{
    /// <summary>
    /// A block of zeros that is written ahead of the log's end. With 256 KiB, one sync in ten must also write a new
    /// block in a busy log, and one in a thousand in a quiet log (sizes from 64 KiB to 4 MiB were measured).
    /// </summary>
    private static readonly byte[] _zeros = new byte[256 << 10];

    private readonly LogDirectory _directory;
    private readonly WalOptions _options;
    private readonly ITraceSink _trace;
    private readonly IDisposable? _lock;
    private readonly WalIdentity _identity;
    private readonly List<SegmentExtent> _segments;
    private readonly RecordBuffer _buffer = new();
    private readonly TermRuns _terms;
    private readonly EntryLocations _locations;
    private readonly EntryReader _reader;
    private readonly long _tornBytes;
    private LogOpening? _opening;
    private IFile? _file;
    private HardState _hardState;
    private LogMark _mark;
    private long _headEnd;
    private long _syncedEnd;

    /// <summary>See <see cref="SyncedEnd"/>.</summary>
    private ulong _sharedEnd;

    /// <summary>The segment's space is written up to this offset, at least with zeros.</summary>
    private long _zeroedEnd;

    // True from the start of a disk operation until it succeeds. After a failure no further call is allowed, because a
    // retry could succeed although the bytes are not on disk.
    private bool _failed;

    private bool _closed;

    // True from known damage until the next segment begins. The files may then lack the mark, which the damage has hit
    // or a start has moved, and the head of the last segment.
    private bool _isDamaged;

    private WriteAheadLog(
        LogDirectory directory,
        WalOptions options,
        ITraceSink trace,
        IDisposable? directoryLock,
        WalRecovery recovered,
        LogOpening? opening
    )
    {
        _directory = directory;
        _options = options;
        _trace = trace;
        _lock = directoryLock;
        _identity = recovered.Identity;
        _opening = opening;
        _tornBytes = recovered.RepairedBytes;
        _segments = opening?.Segments ?? [];
        _hardState = recovered.HardState;
        _isDamaged = recovered.SkippedDamage is not null;
        _mark = opening?.Mark ?? LogMark.None;
        _terms = opening?.Terms ?? new TermRuns();
        _locations = opening?.Locations ?? new EntryLocations();
        _reader = new EntryReader(directory, _identity, _segments, _locations, _terms);
        LastIndex = recovered.Start.Index + (ulong)recovered.Entries.Count;
        if (opening is null)
            _terms.StartAfter(LogIndex.Zero, Term.Zero);
        CountBytes();
    }

    /// <summary>
    /// The first entry that can be read. Entries below it may still be on disk, but they are no longer part of the log.
    /// </summary>
    public LogIndex FirstIndex => _terms.Start.Next;

    /// <summary>
    /// The snapshot mark: the store has flushed all entries up to this index, and the log keeps them only for lagging
    /// members.
    /// </summary>
    public LogIndex Mark => _mark.Index;

    public LogIndex LastIndex { get; private set; }

    /// <summary>The path of the last segment, or of the directory if the log has no segment yet.</summary>
    public string LastSegment => _segments.Count > 0 ? _directory.PathOf(_segments[^1].Name) : _directory.Path;

    /// <summary>The size of all segments in bytes, including preallocated space.</summary>
    public long BytesOnDisk { get; private set; }

    /// <summary>The place after the last synced record. Any thread.</summary>
    internal LogPlace SyncedEnd => LogPlace.Unpack(Volatile.Read(ref _sharedEnd));

    /// <summary>True if the directory contains a log, even a damaged one.</summary>
    public static bool Exists(IFileSystem fileSystem, string directory) =>
        new LogDirectory(fileSystem, directory).List().Count > 0;

    /// <summary>The path of the newest segment that the directory has had, or null if that is unknown.</summary>
    public static string? NewestSegmentOf(IFileSystem fileSystem, string directory)
    {
        var files = new LogDirectory(fileSystem, directory);
        return files.Marker.Read() is { } newest ? files.PathOf(newest) : null;
    }

    /// <summary>
    /// Locks the log of a directory against other processes until the result is disposed. Throws
    /// <see cref="StorageFailure.Locked"/> if another process has it open.
    /// </summary>
    public static IDisposable Hold(IFileSystem fileSystem, string directory) =>
        new LogDirectory(fileSystem, directory).Lock();

    /// <summary>
    /// Opens the log of a directory, or creates one if there is none. Repairs a torn end; refuses a damaged log.
    /// <paramref name="trace"/> gets events such as repairs and new segments.
    /// </summary>
    public static WriteAheadLog Open(
        IFileSystem fileSystem,
        string directory,
        WalOptions options,
        ITraceSink trace,
        out WalRecovery recovered
    )
    {
        ArgumentNullException.ThrowIfNull(fileSystem);
        var files = new LogDirectory(fileSystem, directory);
        files.Ensure();
        var log = Read(fileSystem, directory, options, trace, files.Lock(), out recovered);
        try
        {
            log.BeginWriting();
            return log;
        }
        catch
        {
            log.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Reads and checks the log of a directory as <see cref="Open"/> does, but changes nothing. The log takes over
    /// <paramref name="held"/>, a lock from <see cref="Hold"/>, and releases it if reading fails. Without a lock, the
    /// log can only be read.
    /// </summary>
    public static WriteAheadLog Read(
        IFileSystem fileSystem,
        string directory,
        WalOptions options,
        ITraceSink trace,
        IDisposable? held,
        out WalRecovery recovered
    )
    {
        ArgumentNullException.ThrowIfNull(options);
        try
        {
            options.Validate();
            var files = new LogDirectory(fileSystem, directory);
            // Read the marker before the list of segments, because a running member changes them in the other order.
            var marked = files.Marker.Read();
            var names = files.List();
            LogOpening? opening = null;
            if (names.Count > 0)
                (opening, recovered) = LogOpening.Read(files, options, names, marked);
            else
                recovered = OfNewLog(directory, options);
            return new WriteAheadLog(files, options, trace, held, recovered, opening);
        }
        catch
        {
            held?.Dispose();
            throw;
        }
    }

    private static WalRecovery OfNewLog(string directory, WalOptions options) =>
        new()
        {
            Identity = options.Identity
                ?? throw new StorageException(StorageFailure.NotFound, $"there is no log in {directory}"),
            HardState = default,
            Start = WalSnapshot.None,
            Entries = [],
            WasEmpty = true,
            RepairedBytes = 0,
        };

    /// <summary>
    /// Creates or repairs the files of a log from <see cref="Read"/>. Call this once, before the first change.
    /// </summary>
    public void BeginWriting()
    {
        MustBeUsable();
        Check.That(_lock is not null && _file is null, "only a locked log is opened for writing, and only once");
        _failed = true;
        _directory.RemoveUnfinished();
        if (_opening is null)
        {
            // The marker of a log that was deleted by hand must not speak for the new log.
            _directory.Marker.Remove();
            BeginSegment(sequence: 1);
        }
        else
        {
            Continue(_opening);
        }

        _opening = null;
        _failed = false;
    }

    private void Continue(LogOpening opening)
    {
        _file = opening.Repair();
        var sequence = _segments[^1].Name.Sequence;
        _buffer.StartAt(sequence, opening.EndOffset, opening.LastChecksum);
        OnSynced();
        CountBytes();
        if (_tornBytes > 0)
            _trace.Emit(new TraceEvent(TraceKind.WalTailRepaired, (ulong)_tornBytes));
        if (!opening.IsSealed)
            return;
        _file.Dispose();
        _file = null;
        BeginSegment(sequence + 1);
    }

    /// <summary>
    /// Appends entries and then the hard state; both are durable after the next <see cref="Sync"/>. Entries must be
    /// contiguous. If the first one is at or below the last index, it replaces everything from there on. It must be
    /// above the snapshot mark.
    /// </summary>
    public void Append(in HardState? hardState, IReadOnlyList<LogEntry> entries)
    {
        ArgumentNullException.ThrowIfNull(entries);
        MustBeUsable();
        for (var i = 0; i < entries.Count; i++)
            AppendEntry(entries[i], isFirst: i == 0);
        if (hardState is { } state)
            AppendHardState(state);
    }

    private void AppendEntry(in LogEntry entry, bool isFirst)
    {
        Check.That(entry.Index > Mark, "an appended entry is after the start of the log");
        Check.That(
            isFirst ? entry.Index <= LastIndex.Next : entry.Index == LastIndex.Next,
            "entries of a log are contiguous"
        );
        if (entry.Index <= LastIndex)
            _terms.CutFrom(entry.Index);
        Check.That(entry.Term >= _terms.At(entry.Index.Previous), "terms never decrease along the log");
        MakeRoom(RecordBuffer.EntrySize(entry.Data.Length));
        _locations.OnWritten(entry.Index, _buffer.Sequence, _buffer.EndOffset);
        _buffer.AddEntry(entry, _syncedEnd);
        _terms.Add(entry.Index, entry.Term);
        LastIndex = entry.Index;
    }

    private void AppendHardState(in HardState state)
    {
        Check.That(state.Term >= _hardState.Term, "the term of a member never decreases");
        Check.That(state.Commit <= LastIndex, "the recorded commit index is not above the last entry of the log");
        MakeRoom(RecordBuffer.HardStateSize);
        _buffer.AddHardState(state, _syncedEnd);
        _hardState = state;
    }

    /// <summary>
    /// Moves the start of the log after this index; durable after the next <see cref="Sync"/>. If the log has an entry
    /// with this index and term, the later entries stay. Otherwise the index comes from the leader's snapshot, and the
    /// log becomes empty.
    /// </summary>
    public void MarkSnapshot(LogIndex index, Term term)
    {
        MustBeUsable();
        Check.That(index >= Mark, "the mark never moves back");
        var emptiesLog = index > LastIndex || _terms.At(index) != term;
        AddMark(new LogMark(index, term, []), emptiesLog);
        if (emptiesLog)
        {
            LastIndex = index;
            _terms.StartAfter(index, term);
        }
        else
        {
            _terms.ForgetBelow(index);
        }
    }

    /// <summary>
    /// Moves the snapshot mark to the last entry that the store has flushed, and the start of the log to
    /// <paramref name="start"/>, but not beyond the mark, so that no unflushed entry is lost (N-1). Neither moves back.
    /// Durable after the next <see cref="Sync"/>.
    /// </summary>
    public void MarkFlushed(LogIndex flushed, LogIndex start)
    {
        MustBeUsable();
        Check.That(flushed <= LastIndex, "the store has only entries of the log");
        flushed = LogIndex.Max(flushed, Mark);
        start = LogIndex.Min(start, flushed);
        if (flushed == Mark && start < FirstIndex)
            return;
        _terms.ForgetBelow(start);
        AddMark(new LogMark(flushed, _terms.At(flushed), _terms.UpTo(flushed)), emptiesLog: false);
    }

    private void AddMark(LogMark mark, bool emptiesLog)
    {
        MakeRoom(RecordFrame.SizeOf(mark.PayloadBytes));
        _buffer.AddMark(mark, emptiesLog, _syncedEnd);
        _mark = mark;
    }

    public Term TermAt(LogIndex index) => _terms.At(index);

    /// <summary>
    /// Reads synced entries from <paramref name="from"/> up to at most <paramref name="last"/>. With their overhead,
    /// they total at most <paramref name="bytesMax"/>, unless the first alone is larger. After a long search it may
    /// return with none; call it again.
    /// </summary>
    public void ReadSome(LogIndex from, LogIndex last, long bytesMax, List<LogEntry> destination)
    {
        MustBeUsable();
        Check.That(from >= FirstIndex && from <= last && last <= LastIndex, "only entries of the log are read");
        _reader.Read(from, last, bytesMax, destination);
    }

    /// <summary>
    /// For each segment but the last, oldest first: the log's start and size if that segment and all older ones were
    /// removed. Preallocated space does not count.
    /// </summary>
    public IEnumerable<WalCut> Cuts()
    {
        var bytes = BytesOnDisk - _segments[^1].Bytes + _buffer.EndOffset;
        for (var i = 1; i < _segments.Count; i++)
        {
            var before = bytes;
            bytes -= _segments[i - 1].Bytes;
            yield return new WalCut(_segments[i].Name.FirstIndex.Previous, before, bytes);
        }
    }

    /// <summary>
    /// Makes everything appended durable with one sync. After an error, the caller must stop the process (D3).
    /// </summary>
    public void Sync()
    {
        MustBeUsable();
        if (_buffer.EndOffset == _syncedEnd)
            return;
        var bytes = _buffer.EndOffset - _syncedEnd;
        _failed = true;
        WriteBuffer();
        ZeroAhead(bytes);
        _file!.Sync();
        _failed = false;
        OnSynced();
        _trace.Emit(new TraceEvent(TraceKind.WalSynced, 0, (ulong)bytes));
    }

    /// <summary>
    /// Goes on in a new segment, so that all present ones can be removed once the store has flushed
    /// <see cref="LastIndex"/>.
    /// </summary>
    public void EndSegment()
    {
        MustBeUsable();
        SealSegment();
        BeginSegment(_buffer.Sequence + 1);
    }

    /// <summary>Call this if synced records cannot be read, so that no removal relies on them (WAL-9).</summary>
    public void OnDamaged() => _isDamaged = true;

    /// <summary>
    /// Removes the segments with no entry above <paramref name="upTo"/>, which must precede the log's first entry, and
    /// returns their number. Syncs first, because the snapshot mark that replaces them must be durable.
    /// </summary>
    public int RemovePrefix(LogIndex upTo, int segmentsMax = int.MaxValue)
    {
        Check.That(upTo < FirstIndex, "only entries before the start of the log are removed");
        Sync();
        var count = 0;
        while (count < segmentsMax && count + 1 < _segments.Count && _segments[count + 1].Name.FirstIndex <= upTo.Next)
            count++;
        if (count == 0 || !TryMakeLastSegmentSuffice())
            return 0;
        _failed = true;
        for (var i = 0; i < count; i++)
            _directory.Remove(_segments[i].Name);
        _directory.Sync();
        _failed = false;
        _segments.RemoveRange(0, count);
        CountBytes();
        _trace.Emit(new TraceEvent(TraceKind.WalPrefixRemoved, upTo.Value, (ulong)count));
        return count;
    }

    // Writes the mark again after damage. False if the last segment's head is lost, because only an earlier head then
    // says whose log this is.
    private bool TryMakeLastSegmentSuffice()
    {
        if (!_isDamaged)
            return true;
        if (!CanReadLastHead())
            return false;
        AddMark(_mark, emptiesLog: false);
        Sync();
        return true;
    }

    private bool CanReadLastHead()
    {
        var name = _segments[^1].Name;
        try
        {
            using var file = _directory.OpenForReading(name);
            file.Evict(0, _syncedEnd);
            return new SegmentReader(file, name.Sequence, FileWindow.PageBytes).MoveNext();
        }
        catch (StorageException)
        {
            return false;
        }
    }

    /// <summary>
    /// Closes the files. Data that was not synced may be lost. If all was synced, one more record is written and synced
    /// as proof of that, so damage to the last batch is not mistaken for a torn write.
    /// </summary>
    public void Dispose()
    {
        if (_closed)
            return;
        try
        {
            if (!_failed && _file is not null && _buffer.EndOffset == _syncedEnd && _syncedEnd > _headEnd)
            {
                MakeRoom(RecordBuffer.HardStateSize);
                _buffer.AddHardState(_hardState, _syncedEnd);
                Sync();
            }
        }
        catch (StorageException)
        {
            // Ignore the failure: no acknowledged data depends on the closing record.
        }

        _closed = true;
        _file?.Dispose();
        _lock?.Dispose();
    }

    // Starts a new segment if the next record and the seal do not fit. An oversized record gets a larger segment of its
    // own.
    private void MakeRoom(long recordBytes)
    {
        Check.That(_file is not null, "a log is changed only after BeginWriting");
        var limit = _options.SegmentBytes - RecordBuffer.SealSize;
        if (_buffer.EndOffset + recordBytes > limit && _buffer.EndOffset > _headEnd)
        {
            EndSegment();
        }
        else if (_buffer.Bytes.Length + recordBytes > _options.BufferBytesMax && _buffer.Bytes.Length > 0)
        {
            _failed = true;
            WriteBuffer();
            _failed = false;
        }
    }

    private void SealSegment()
    {
        _buffer.AddSeal(_syncedEnd);
        _failed = true;
        WriteBuffer();
        // Sync the seal first, so that no crash leaves a short segment without its seal (WAL-6). A crash may undo the
        // truncation, which only frees unused space.
        _file!.Sync();
        _file.Truncate(_buffer.EndOffset);
        _failed = false;
        _segments[^1] = _segments[^1] with { Bytes = _buffer.EndOffset };
        _file.Dispose();
        _file = null;
    }

    private void BeginSegment(ulong sequence)
    {
        var name = new SegmentName(sequence, LastIndex.Next);
        _buffer.StartAt(sequence, 0, _buffer.LastChecksum);
        _buffer.AddHead(name.FirstIndex, _identity, durableBefore: 0);
        _buffer.AddHardState(_hardState, durableBefore: 0);
        _buffer.AddMark(_mark, emptiesLog: false, durableBefore: 0);
        var length = Math.Max(_options.SegmentBytes, _buffer.EndOffset);
        _segments.Add(new SegmentExtent(name, length));
        _failed = true;
        _file = _directory.Begin(name, length, _buffer.Bytes);
        _failed = false;
        _buffer.Written();
        _headEnd = _buffer.EndOffset;
        _isDamaged = false;
        OnSynced();
        _zeroedEnd = 0;
        CountBytes();
        _trace.Emit(new TraceEvent(TraceKind.WalSegmentOpened, name.FirstIndex.Value));
    }

    private void WriteBuffer()
    {
        if (_buffer.Bytes.IsEmpty)
            return;
        _file!.WriteAt(_buffer.Offset, _buffer.Bytes);
        _buffer.Written();
    }

    // Writes zeros ahead of the log's end, which cuts sync time by a third. The first write into preallocated space
    // changes metadata, so its sync also commits the file system's journal and waits for other files' data. Writing
    // ahead pays that cost once for many syncs. The content stays the same, because unwritten space reads as zeros.
    // Large batches do not need this, and skip it.
    private void ZeroAhead(long batchBytes)
    {
        if (_buffer.EndOffset <= _zeroedEnd || batchBytes > _zeros.Length / 4)
            return;
        _zeroedEnd = Math.Min(_buffer.EndOffset + _zeros.Length, _segments[^1].Bytes);
        if (_zeroedEnd > _buffer.EndOffset)
            _file!.WriteAt(_buffer.EndOffset, _zeros.AsSpan(0, (int)(_zeroedEnd - _buffer.EndOffset)));
    }

    private void OnSynced()
    {
        _syncedEnd = _buffer.EndOffset;
        Volatile.Write(ref _sharedEnd, new LogPlace(_buffer.Sequence, _syncedEnd).Pack());
    }

    private void CountBytes()
    {
        BytesOnDisk = 0;
        foreach (var segment in _segments)
            BytesOnDisk += segment.Bytes;
    }

    private void MustBeUsable()
    {
        Check.That(!_closed, "the log is not used after it is closed");
        if (_failed)
            throw new StorageException(
                StorageFailure.Io,
                "the log failed earlier; restart the member to recover it from disk"
            );
    }
}
