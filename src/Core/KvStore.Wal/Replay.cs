using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// Rebuilds the log from its records, in written order. Their checksums are valid, so a contradiction between records
/// means damage or a defect, never a torn write, and the log is refused with file and offset.
/// </summary>
/// <remarks>
/// <para>It does not keep the entries' data: only the log's end shows which are needed, and the garbage collector would
/// move the rest several times.</para>
/// <para>A gap of damaged records may have held a vote, or entries that replace earlier ones. So nothing before a gap
/// counts, except the snapshot mark. Later records must tell the hard state, and where the log goes on (WAL-8).</para>
/// </remarks>
internal sealed class Replay(long loadedBytesMax, WalIdentity? identityIfLost)
{
    private readonly List<EntryHead> _entries = [];
    private readonly TermRuns _readTerms = new();
    private LogIndex _first = new(1);

    // The first entry in the files. Below _first if entries were dropped from memory.
    private LogIndex _firstOnDisk = new(1);

    // False at the beginning and after a gap, until a record tells the index of the next entry.
    private bool _knowsIndex;
    private bool _knowsHardState = true;
    private bool _isInGap;
    private (LogIndex Index, Term Term) _unloaded;
    private long _loadedBytes;
    private SegmentName _segment;
    private string _file = "";
    private long _offset;

    public WalIdentity? Identity { get; private set; }

    public HardState HardState { get; private set; }

    public LogMark Snapshot { get; private set; } = LogMark.None;

    public bool IsSealed { get; private set; }

    /// <summary>The damage that has caused the last gap, or null.</summary>
    public StorageException? Gap { get; private set; }

    public EntryLocations Locations { get; } = new();

    /// <summary>The terms of the whole log, after <see cref="Finish"/>.</summary>
    public TermRuns Terms { get; } = new();

    private LogIndex Last => new(_first.Value + (ulong)_entries.Count - 1);

    /// <summary>Reads a chain of valid records, at most up to the segment's seal.</summary>
    public void Read(SegmentReader reader, SegmentName name, string path)
    {
        _segment = name;
        _file = path;
        IsSealed = false;
        while (!IsSealed && reader.MoveNext())
        {
            _offset = reader.CurrentOffset;
            if (_isInGap)
                Locations.Floor = new LogPlace(name.Sequence, _offset);
            _isInGap = false;
            if (_offset == 0)
                OnHead(reader.Payload, name);
            else
                OnRecord(reader.Payload);
        }
    }

    /// <summary>Call this if damaged records lie before those that are read next.</summary>
    public void OnGap(StorageException damage)
    {
        Gap = damage;
        _isInGap = true;
        _knowsIndex = false;
        _knowsHardState = false;
        _unloaded = default;
        _readTerms.CutFrom(LogIndex.Zero);
        Remove(0, _entries.Count);
    }

    /// <summary>
    /// Returns the contents of the log, loading its entries from disk. Call it after the last segment is read.
    /// <paramref name="damage"/> is the last damage, if any was skipped, or if the log ends at it.
    /// </summary>
    public WalRecovery Finish(
        LogDirectory directory,
        List<SegmentExtent> segments,
        long repairedBytes,
        StorageException? damage
    )
    {
        var writtenMark = Snapshot.Index;
        if (damage is not null && !TryBeginAfterDamage())
            throw damage;
        Check.That(Identity is not null, "a log has a head");
        var start =
            _unloaded.Index > Snapshot.Index
                ? new WalSnapshot(_unloaded.Index, _unloaded.Term)
                : new WalSnapshot(Snapshot.Index, Snapshot.Term);
        if (_firstOnDisk > Snapshot.Index.Next)
            throw Damaged(
                $"the entries {Snapshot.Index.Next} to {_firstOnDisk.Previous} are missing: the log starts after {Snapshot.Index}"
                    + MissingBefore(directory, segments[0].Name)
            );
        DropUpTo(Snapshot.Index);
        var last = LogIndex.Max(Last, Snapshot.Index);
        if (HardState.Commit > last)
            throw Damaged($"the log ends at {last}, but its entries up to {HardState.Commit} were committed");
        JoinTerms(Gap is null ? segments[0].Name.FirstIndex : _firstOnDisk);
        MustRise(Terms.UpTo(last));
        return new WalRecovery
        {
            Identity = Identity,
            HardState = Completed(),
            Start = start,
            Mark = Snapshot.Index,
            WrittenMark = writtenMark,
            SkippedDamage = Gap,
            EarlierTerms = Terms.UpTo(start.Index),
            Entries = Load(new EntryReader(directory, Identity, segments, Locations, Terms)),
            WasEmpty = false,
            RepairedBytes = repairedBytes,
        };
    }

    // If the lost entries reach beyond the snapshot mark, moves the mark to the first entry that was read. That entry
    // must be committed, so that every store which contains it also contains the lost ones.
    private bool TryBeginAfterDamage()
    {
        Identity ??= identityIfLost;
        if (Identity is null || !_knowsIndex || !_knowsHardState)
            return false;
        if (_firstOnDisk <= Snapshot.Index.Next)
            return true;
        if (_firstOnDisk > Last || _firstOnDisk > HardState.Commit)
            return false;
        Snapshot = new LogMark(_firstOnDisk, _readTerms.At(_firstOnDisk), []);
        return true;
    }

    private static string MissingBefore(LogDirectory directory, SegmentName oldest) =>
        oldest.Sequence > 1 ? $", and lacks {directory.PathOfMissing(oldest.Sequence - 1)}" : "";

    // Builds the list of all terms: the snapshot mark supplies those up to its index, and the entry records the later
    // ones. The mark may list terms of segments that no longer exist.
    private void JoinTerms(LogIndex oldestOnDisk)
    {
        foreach (var (first, term) in Snapshot.Kept)
            Terms.Add(first, term);
        Terms.Add(Snapshot.Index, Snapshot.Term);
        Terms.ForgetBelow(LogIndex.Min(oldestOnDisk.Previous, Snapshot.Index));
        if (Last > Snapshot.Index)
            Terms.Add(Snapshot.Index.Next, _readTerms.At(Snapshot.Index.Next));
        foreach (var (first, term) in _readTerms.UpTo(Last))
        {
            if (first > Snapshot.Index.Next)
                Terms.Add(first, term);
        }
    }

    // Checks that terms never decrease, also across the snapshot mark. The earlier check, while reading the records,
    // compared entries only with each other, not with the mark.
    private void MustRise(List<(LogIndex First, Term Term)> runs)
    {
        for (var i = 1; i < runs.Count; i++)
        {
            if (runs[i].Term < runs[i - 1].Term)
                throw Damaged(
                    $"entry {runs[i].First} has term {runs[i].Term}, but the previous entry has term {runs[i - 1].Term}"
                );
        }
    }

    private List<LogEntry> Load(EntryReader reader)
    {
        var loaded = new List<LogEntry>(_entries.Count);
        while (loaded.Count < _entries.Count)
            reader.Read(_entries[loaded.Count].Index, Last, long.MaxValue, loaded);
        return loaded;
    }

    // Takes the term from the entries if a crash lost the hard state that was written after them. That is safe: no
    // other member has yet been sent that term or a vote in it.
    private HardState Completed()
    {
        var lastTerm =
            _entries.Count > 0 ? _entries[^1].Term
            : _unloaded.Index > Snapshot.Index ? _unloaded.Term
            : Snapshot.Term;
        var commit = LogIndex.Max(HardState.Commit, Snapshot.Index);
        return HardState.Term < lastTerm
            ? new HardState(lastTerm, MemberId.None, commit)
            : HardState with
            {
                Commit = commit,
            };
    }

    private void OnHead(ReadOnlySpan<byte> payload, SegmentName name)
    {
        if (IdentityOf(payload) is not { } identity)
            throw Damaged("the first record is not the head of a segment");
        if (payload[1] != RecordBuffer.FormatVersion)
            throw Damaged($"this version of KvStore does not support format version {payload[1]}");
        var first = new LogIndex(Number(payload, 10));
        if (Number(payload, 2) != name.Sequence || first != name.FirstIndex || first == LogIndex.Zero)
            throw Damaged("the head and the name of the segment differ");
        MustBeSensible(first);
        if (Identity is not null && identity != Identity)
            throw Damaged($"the segment belongs to {identity}, the previous segment to {Identity}");
        if (!_knowsIndex)
            BeginAt(first);
        else if (first != Last.Next)
            throw Damaged($"the segment starts at entry {first}, but the previous segment ends at entry {Last}");
        Identity = identity;
    }

    private void BeginAt(LogIndex first)
    {
        Remove(0, _entries.Count);
        _first = first;
        _firstOnDisk = first;
        _knowsIndex = true;
    }

    public static WalIdentity? IdentityOf(ReadOnlySpan<byte> payload) =>
        (RecordType)payload[0] == RecordType.Head && payload.Length == RecordBuffer.HeadPayloadBytes
            ? new WalIdentity(new ClusterId(Number(payload, 18)), new MemberId(Number(payload, 26)))
            : null;

    private void OnRecord(ReadOnlySpan<byte> payload)
    {
        switch ((RecordType)payload[0])
        {
            case RecordType.HardState when payload.Length == RecordBuffer.HardStatePayloadBytes:
                OnHardState(payload);
                break;
            case RecordType.Entry when payload.Length >= RecordBuffer.EntryPrefixBytes:
                OnEntry(payload);
                break;
            case RecordType.Mark when LogMark.Read(payload) is { } mark:
                OnMark(mark, emptiesLog: payload[1] != 0);
                break;
            case RecordType.Seal when payload.Length == 1:
                IsSealed = true;
                break;
            default:
                throw Damaged(
                    $"this version of KvStore does not support records of type {payload[0]} with {payload.Length} bytes"
                );
        }
    }

    private void OnHardState(ReadOnlySpan<byte> payload)
    {
        var state = new HardState(
            new Term(Number(payload, 1)),
            new MemberId(Number(payload, 9)),
            new LogIndex(Number(payload, 17))
        );
        if (state.Term < HardState.Term)
            throw Damaged($"the term decreases from {HardState.Term} to {state.Term}");
        HardState = state;
        _knowsHardState = true;
        if (_loadedBytes > loadedBytesMax)
            Unload();
    }

    // Drops old entries from memory until half of the memory limit is free, so that the list is seldom shifted. Drops
    // only committed entries, because no later record replaces those.
    private void Unload()
    {
        var count = 0;
        var bytes = _loadedBytes;
        while (count < _entries.Count && _entries[count].Index <= HardState.Commit && bytes > loadedBytesMax / 2)
            bytes -= MemoryOf(_entries[count++]);
        if (count == 0)
            return;
        _unloaded = (_entries[count - 1].Index, _entries[count - 1].Term);
        DropUpTo(_unloaded.Index);
    }

    private void OnEntry(ReadOnlySpan<byte> payload)
    {
        var entry = HeadOf(payload);
        var term = entry.Term;
        var index = entry.Index;
        MustBeSensible(index);
        if (index <= Snapshot.Index || index <= _unloaded.Index || (_knowsIndex && index > Last.Next))
            throw Damaged($"entry {index} does not follow a log from {Snapshot.Index.Next} to {Last}");
        if (!_knowsIndex || index < _first)
            BeginAt(index);
        Remove((int)(index - _first), _entries.Count - (int)(index - _first));
        if (_entries.Count > 0 && term < _entries[^1].Term)
            throw Damaged($"entry {index} has term {term}, but the previous entry has term {_entries[^1].Term}");
        _entries.Add(entry);
        _loadedBytes += MemoryOf(entry);
        _readTerms.CutFrom(index);
        _readTerms.Add(index, term);
        Locations.OnWritten(index, _segment.Sequence, _offset);
    }

    public static LogEntry EntryOf(ReadOnlySpan<byte> payload)
    {
        var head = HeadOf(payload);
        return new LogEntry(
            head.Term,
            head.Index,
            (LogEntryKind)payload[1],
            LargeArrays.CopyOf(payload[RecordBuffer.EntryPrefixBytes..])
        );
    }

    public static EntryHead HeadOf(ReadOnlySpan<byte> payload) =>
        new(
            new Term(Number(payload, 2)),
            new LogIndex(Number(payload, 10)),
            payload.Length - RecordBuffer.EntryPrefixBytes
        );

    // The 128 bytes are for the array's header, and for the entry's slots in this list and in Raft's.
    private static long MemoryOf(in EntryHead entry) => entry.DataBytes + 128L;

    private void Remove(int start, int count)
    {
        for (var i = start; i < start + count; i++)
            _loadedBytes -= MemoryOf(_entries[i]);
        _entries.RemoveRange(start, count);
    }

    private void OnMark(LogMark snapshot, bool emptiesLog)
    {
        MustBeSensible(snapshot.Index);
        if (snapshot.Index < Snapshot.Index)
            throw Damaged($"the start of the log moves back from {Snapshot.Index} to {snapshot.Index}");
        if (!emptiesLog && _knowsIndex && snapshot.Index > Last)
            throw Damaged($"the log should start after {snapshot.Index}, but it ends at {Last}");
        Snapshot = snapshot;
        if (emptiesLog)
        {
            _unloaded = default;
            BeginAt(snapshot.Index.Next);
        }
        else
        {
            DropUpTo(snapshot.Index);
        }
    }

    // Refuses an index that no real log reaches, because arithmetic on it could overflow.
    private void MustBeSensible(LogIndex index)
    {
        if (index.Value > long.MaxValue)
            throw Damaged($"index {index} is impossible");
    }

    private void DropUpTo(LogIndex index)
    {
        if (index < _first)
            return;
        var count = Math.Min((ulong)_entries.Count, index - _first + 1);
        Remove(0, (int)count);
        _first += count;
    }

    private static ulong Number(ReadOnlySpan<byte> payload, int at) =>
        BinaryPrimitives.ReadUInt64LittleEndian(payload[at..]);

    private StorageException Damaged(string what) => WalErrors.Damaged(_file, _offset, what);

    public readonly record struct EntryHead(Term Term, LogIndex Index, int DataBytes);
}
