using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.EtcdFormat;

/// <summary>
/// Reads a range of keys from a snapshot file, without a store. The file is sorted by revision, not by key. A caller
/// with a temporary file sorts <see cref="Versions"/> itself. <see cref="Find"/> needs no such file, but scans the
/// snapshot once for each group of keys that fits into memory. Not thread-safe.
/// </summary>
public sealed class SnapshotKeys
{
    /// <summary>The memory of a collected key besides its own bytes.</summary>
    private const int EntryBytes = 160;

    private readonly SnapshotSource _source;
    private readonly BoltBucket _keys;

    /// <exception cref="StorageException">The file is damaged. All other methods may throw this too.</exception>
    public SnapshotKeys(SnapshotSource source)
    {
        _source = source;
        _keys = EtcdFile.Find(source.Buckets, EtcdFile.Keys) ?? throw Damaged("it is missing");
        var meta = EtcdFile.Find(source.Buckets, EtcdFile.Meta) is { } bucket ? source.Pages.Scan(bucket) : null;
        while (meta?.MoveNext() == true)
        {
            if (
                (meta.Key.SequenceEqual(EtcdFile.ScheduledKey) || meta.Key.SequenceEqual(EtcdFile.FinishedKey))
                && RevisionOf(meta.Value, out _).Main > Compacted
            )
                Compacted = RevisionOf(meta.Value, out _).Main;
        }

        Latest = Compacted > Revision.Zero ? Compacted : new Revision(1);
        for (var cursor = source.Pages.Scan(_keys); cursor.MoveNext(); )
        {
            var revision = RevisionOf(cursor.Key, out _).Main;
            if (revision > Latest)
                Latest = revision;
        }
    }

    public Revision Latest { get; }

    public Revision Compacted { get; }

    /// <summary>
    /// The keys in a range that exist at a revision, sorted. As in a request, <paramref name="end"/> is empty for one
    /// key, and one zero byte for no end. <paramref name="at"/> must be from <see cref="Compacted"/> to
    /// <see cref="Latest"/>. Each scan of the file collects at most <paramref name="passBytes"/> of keys, or one key
    /// that needs more.
    /// </summary>
    public IEnumerable<SnapshotKey> Find(byte[] first, byte[] end, Revision at, bool isDescending, long passBytes)
    {
        var sign = isDescending ? -1 : 1;
        var found = new SortedSet<SnapshotKey>(
            Comparer<SnapshotKey>.Create((one, other) => sign * one.Key.Span.SequenceCompareTo(other.Key.Span))
        );
        SnapshotKey? done = null;
        bool isCut;
        do
        {
            isCut = Collect(found, Versions(first, end, at), done, passBytes);
            foreach (var key in found)
            {
                if (!key.IsDeleted)
                    yield return key;
            }

            done = found.Max;
            found.Clear();
        } while (isCut);
    }

    /// <summary>All versions of the keys in a range up to a revision, oldest first. See <see cref="Find"/>.</summary>
    public IEnumerable<SnapshotKey> Versions(byte[] first, byte[] end, Revision at)
    {
        var cursor = _source.Pages.Scan(_keys);
        while (cursor.MoveNext())
        {
            var revision = RevisionOf(cursor.Key, out var isDeleted);
            if (revision.Main > at)
                yield break;

            var key = KeyOf(cursor.Value);
            if (IsInRange(key, first, end))
            {
                yield return new SnapshotKey(
                    key.ToArray(),
                    Number(cursor.Value, 2),
                    revision,
                    Number(cursor.Value, 4),
                    Number(cursor.Value, 6)
                )
                {
                    IsDeleted = isDeleted,
                    RecordAt = cursor.KeyOffset,
                    RecordBytes = cursor.Key.Length + cursor.Value.Length,
                };
            }
        }
    }

    /// <summary>The value of a version that is not a deletion.</summary>
    public byte[] ValueOf(SnapshotKey key)
    {
        if (_keys.Inline is null)
        {
            var record = new byte[key.RecordBytes].AsSpan();
            if (
                _source.Pages.TryReadAt(key.RecordAt, record)
                && RevisionOf(record[..EtcdFile.RevisionBytes], out _) == key.Modified
            )
                return Field(record[EtcdFile.RevisionBytes..], 5, out _).ToArray();
        }
        else
        {
            for (var cursor = _source.Pages.Scan(_keys); cursor.MoveNext(); )
            {
                if (RevisionOf(cursor.Key, out _) == key.Modified)
                    return Field(cursor.Value, 5, out _).ToArray();
            }
        }

        throw Damaged("the file has changed while it was read");
    }

    /// <summary>The seconds that each lease has left after a restore, by its ID.</summary>
    public Dictionary<long, long> LeaseSeconds()
    {
        var seconds = new Dictionary<long, long>();
        var cursor = EtcdFile.Find(_source.Buckets, EtcdFile.Leases) is { } bucket ? _source.Pages.Scan(bucket) : null;
        while (cursor?.MoveNext() == true)
        {
            if (!StateTables.IsLease(cursor.Key, cursor.Value))
                throw new StorageException(StorageFailure.Corrupt, "the snapshot's bucket of leases is damaged");
            seconds[BinaryPrimitives.ReadInt64BigEndian(cursor.Key)] = StateTables.SecondsLeftOf(cursor.Value);
        }

        return seconds;
    }

    /// <summary>The key of a record. The record that `--bump-revision` leaves has none.</summary>
    internal static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> pair) => Field(pair, 1, out _);

    /// <summary>
    /// Collects the newest version of as many keys after <paramref name="done"/> as fit in memory. True if later keys
    /// had no room.
    /// </summary>
    private static bool Collect(
        SortedSet<SnapshotKey> found,
        IEnumerable<SnapshotKey> versions,
        SnapshotKey? done,
        long bytesMax
    )
    {
        // The first key in sort order that did not fit into memory; it and all later keys are skipped. This bound only
        // moves to earlier keys, so no version of a key in the final result was skipped.
        SnapshotKey? excluded = null;
        var bytes = 0L;
        foreach (var version in versions)
        {
            var isDone = done is not null && found.Comparer.Compare(version, done) <= 0;
            if (isDone || (excluded is not null && found.Comparer.Compare(version, excluded) >= 0))
                continue;
            if (!found.Remove(version))
                bytes += EntryBytes + version.Key.Length;
            found.Add(version);
            while (bytes > bytesMax && found.Count > 1)
            {
                excluded = found.Max!;
                found.Remove(excluded);
                bytes -= EntryBytes + excluded.Key.Length;
            }
        }

        return excluded is not null;
    }

    private static bool IsInRange(ReadOnlySpan<byte> key, byte[] first, byte[] end)
    {
        if (end is [])
            return key.SequenceEqual(first);
        return key.SequenceCompareTo(first) >= 0 && (end is [0] || key.SequenceCompareTo(end) < 0);
    }

    private static long Number(ReadOnlySpan<byte> pair, int field)
    {
        Field(pair, field, out var number);
        return (long)number;
    }

    /// <summary>A field of <c>mvccpb.KeyValue</c>; empty and zero if it is missing.</summary>
    private static ReadOnlySpan<byte> Field(ReadOnlySpan<byte> pair, int wanted, out ulong number)
    {
        while (!pair.IsEmpty)
        {
            if (!Wire.TryReadField(ref pair, out var field, out _, out number, out var bytes))
                throw Damaged("a record is invalid");
            if (field == wanted)
                return bytes;
        }

        number = 0;
        return [];
    }

    private static ItemRevision RevisionOf(ReadOnlySpan<byte> bytes, out bool isDeleted) =>
        EtcdFile.TryReadRevision(bytes, out var revision, out isDeleted)
            ? revision
            : throw Damaged("a record has an invalid revision");

    private static StorageException Damaged(string what) =>
        new(StorageFailure.Corrupt, $"the snapshot's bucket of keys is damaged: {what}");
}

/// <summary>One version of a key in a snapshot, without its value.</summary>
public sealed record SnapshotKey(
    ReadOnlyMemory<byte> Key,
    long CreateRevision,
    ItemRevision Modified,
    long Version,
    long Lease
)
{
    public bool IsDeleted { get; init; }

    /// <summary>The offset of the version's record in the file.</summary>
    public long RecordAt { get; init; }

    public int RecordBytes { get; init; }
}
