using System.Globalization;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Wal;

namespace KvStore.EtcdFormat;

/// <summary>
/// The write-ahead log of etcd 3.5 to 3.7, as etcd finds it at its start: the last hard state, the last snapshot, and
/// the entries after it. Reading changes nothing. A torn end is left out, and any other damage is a
/// <see cref="StorageException"/>.
/// </summary>
internal sealed class EtcdLog
{
    private const string Suffix = ".wal";
    private const int Digits = 16;

    private readonly List<EtcdEntry> _entries = [];

    /// <summary>
    /// The snapshot records so far. EntriesAreStale: the entries read before the record belong to a log that the
    /// snapshot replaces.
    /// </summary>
    private readonly List<(EtcdSnapshot Snapshot, bool EntriesAreStale)> _snapshots = [];

    private readonly NeedsData _needsData;
    private WalIdentity? _identity;

    private EtcdLog(NeedsData needsData) => _needsData = needsData;

    /// <summary>
    /// Whether the caller needs the data of a normal entry. Most entries are in etcd's database already, and may fill
    /// gigabytes.
    /// </summary>
    public delegate bool NeedsData(LogIndex index, ReadOnlySpan<byte> data);

    public WalIdentity Identity => _identity!;

    public HardState HardState { get; private set; }

    /// <summary>The last snapshot that is known to be committed. Its index is zero if there is none.</summary>
    public EtcdSnapshot Snapshot { get; private set; } = new(LogIndex.Zero, Term.Zero, [], []);

    /// <summary>The entries after <see cref="Snapshot"/>, without a gap.</summary>
    public IReadOnlyList<EtcdEntry> Entries => _entries;

    public LogIndex LastIndex => Snapshot.Index + (ulong)_entries.Count;

    public static bool Exists(IFileSystem files, string directory)
    {
        foreach (var path in Segments(files, directory))
        {
            using var file = files.OpenForReading(path);
            if (EtcdSegment.IsOfEtcd(file))
                return true;
        }

        return false;
    }

    /// <summary>
    /// The paths of the newest files without a gap in their numbers, oldest first. They are named
    /// SEQUENCE-FIRSTINDEX.wal, in hexadecimal.
    /// </summary>
    public static List<string> Segments(IFileSystem files, string directory)
    {
        var paths = new List<string>();
        var previous = 0UL;
        foreach (var name in files.List(directory))
        {
            var isSegmentName =
                name.Length == (2 * Digits) + 1 + Suffix.Length && name.EndsWith(Suffix, StringComparison.Ordinal);
            if (!isSegmentName)
                continue;

            var digits = name.AsSpan(0, Digits);
            if (!ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var sequence))
                continue;

            if (sequence != previous + 1)
                paths.Clear();
            paths.Add($"{directory}/{name}");
            previous = sequence;
        }

        return paths;
    }

    /// <summary>
    /// Reads the log. <paramref name="applied"/> is the last entry in etcd's database, which is committed even if the
    /// log does not say so yet.
    /// </summary>
    public static EtcdLog Read(IFileSystem files, string directory, LogIndex applied, NeedsData needsData)
    {
        var log = new EtcdLog(needsData);
        var paths = Segments(files, directory);
        uint? checksum = null;
        foreach (var path in paths)
        {
            using var file = files.OpenForReading(path);
            var segment = new EtcdSegment(file, path, checksum, isLast: path == paths[^1]);
            while (segment.TryRead(out var kind, out var data))
            {
                if (!WireMessage.TryRead(data, out var message) || !log.TryAdd(kind, message))
                    throw segment.Damaged($"a record of type {(int)kind} is invalid, or contradicts earlier ones");
            }

            checksum = segment.Checksum;
        }

        if (log.Finish(applied) is { } missing)
            throw new StorageException(StorageFailure.Corrupt, $"the log is damaged: {directory}: {missing}");
        return log;
    }

    /// <summary>Returns null if the index is before the snapshot or after the last entry.</summary>
    public Term? TermAt(LogIndex index) => index == Snapshot.Index ? Snapshot.Term : Find(index)?.Term;

    // No checksum covers the type of a record, so each record must also make sense as that type.
    private bool TryAdd(EtcdRecordKind kind, WireMessage record) =>
        kind switch
        {
            EtcdRecordKind.Checksum => true,
            EtcdRecordKind.Metadata => TryAddIdentity(
                new WalIdentity(new ClusterId(record.Number(2)), new MemberId(record.Number(1)))
            ),
            EtcdRecordKind.Entry => TryAddEntry(record),
            EtcdRecordKind.HardState => TryAddState(record),
            EtcdRecordKind.Snapshot => TryAddSnapshot(record),
            _ => false,
        };

    private bool TryAddIdentity(WalIdentity identity)
    {
        if (identity.Member.IsNone)
            return false;

        _identity ??= identity;
        return identity == _identity;
    }

    private bool TryAddState(WireMessage record)
    {
        var state = new HardState(
            new Term(record.Number(1)),
            new MemberId(record.Number(2)),
            new LogIndex(record.Number(3))
        );
        if (_identity is null || state.Term == Term.Zero || state.Term < HardState.Term || !record.Bytes(4).IsEmpty)
            return false;
        HardState = state;
        return true;
    }

    /// <summary>
    /// Adds an entry, which replaces any entries at its index and later. After a snapshot from the leader, the index
    /// may jump ahead.
    /// </summary>
    private bool TryAddEntry(WireMessage record)
    {
        var type = record.Number(1);
        var term = new Term(record.Number(2));
        var index = new LogIndex(record.Number(3));
        var isIndexValid = index > HardState.Commit && index.Value <= long.MaxValue;
        if (_identity is null || type > 1 || term == Term.Zero || !isIndexValid)
            return false;
        if (Find(index.Previous) is null)
            _entries.Clear();
        else
            _entries.RemoveRange((int)(index - _entries[0].Index), (int)(_entries[^1].Index.Next - index));
        for (var i = 0; i < _snapshots.Count; i++)
        {
            // The new entry replaces the stale entries after that snapshot.
            if (_snapshots[i].EntriesAreStale && index <= _snapshots[i].Snapshot.Index.Next)
                _snapshots[i] = (_snapshots[i].Snapshot, false);
        }

        var data = record.Bytes(4);
        var isMembership = type == 1;
        var keepsData = isMembership || _needsData(index, data);
        _entries.Add(new EtcdEntry(term, index, isMembership, keepsData ? data.ToArray() : []));
        return true;
    }

    private bool TryAddSnapshot(WireMessage record)
    {
        var index = new LogIndex(record.Number(1));
        var term = new Term(record.Number(2));
        if (_identity is null || index.Value > long.MaxValue || !WireMessage.TryRead(record.Bytes(3), out var members))
            return false;
        var snapshot = new EtcdSnapshot(
            index,
            term,
            members.Numbers(1).ConvertAll(Id),
            members.Numbers(2).ConvertAll(Id)
        );
        // A committed snapshot makes earlier ones superfluous, so the list stays short.
        if (index <= HardState.Commit)
            _snapshots.RemoveAll(earlier => earlier.Snapshot.Index < index);
        _snapshots.Add((snapshot, Find(index) is { } entry && entry.Term != term));
        return true;

        static MemberId Id(ulong id) => new(id);
    }

    /// <summary>
    /// Chooses the last committed snapshot, and checks the entries after it. etcd records a received snapshot before
    /// the commit index; after a crash between the two, that snapshot does not count.
    /// </summary>
    /// <returns>What is missing, or null.</returns>
    private string? Finish(LogIndex applied)
    {
        if (_identity is null)
            return "it does not name its member";
        var entriesAreStale = false;
        foreach (var (snapshot, areStale) in _snapshots)
        {
            if (snapshot.Index <= LogIndex.Max(HardState.Commit, applied) && snapshot.Index >= Snapshot.Index)
            {
                Snapshot = snapshot;
                entriesAreStale = areStale;
            }
        }

        _entries.RemoveAll(entry => entriesAreStale || entry.Index <= Snapshot.Index);
        if (_entries.Count > 0 && _entries[0].Index != Snapshot.Index.Next)
            return $"the entries from {Snapshot.Index.Next} to {_entries[0].Index.Previous} are missing";
        if (HardState.Commit > LastIndex)
            return $"it ends at entry {LastIndex}, but entry {HardState.Commit} was committed";
        for (var i = 0; i < _entries.Count; i++)
        {
            if (_entries[i].Term < (i == 0 ? Snapshot.Term : _entries[i - 1].Term))
                return $"entry {_entries[i].Index} has a lower term than the entry before it";
        }

        return null;
    }

    private EtcdEntry? Find(LogIndex index) =>
        _entries.Count > 0 && index >= _entries[0].Index && index <= _entries[^1].Index
            ? _entries[(int)(index - _entries[0].Index)]
            : null;
}

/// <summary>
/// An entry of etcd's log. The data of a membership change is a <c>raftpb.ConfChange</c>, that of others a request.
/// </summary>
internal readonly record struct EtcdEntry(Term Term, LogIndex Index, bool IsMembership, byte[] Data);

/// <summary>
/// The position of a snapshot in etcd's log, and the members that its raft had there. etcd 3.4 recorded no members.
/// </summary>
internal sealed record EtcdSnapshot(
    LogIndex Index,
    Term Term,
    IReadOnlyList<MemberId> Voters,
    IReadOnlyList<MemberId> Learners
);
