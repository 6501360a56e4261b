using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Computes etcd's hash of the key space at a revision (HashKV), in steps. Its view must stay open until the end.
/// </summary>
/// <remarks>
/// CRC-32C over the name of etcd's bucket, and then, in order, over every stored revision up to the hashed one. For
/// each revision it covers the key as etcd stores it (main, '_', sub, and 't' for a tombstone) and the stored pair.
/// Revisions up to the compacted one count only if they are their key's live version at the hashed revision. If etcd's
/// index keeps no key there, etcd skips none, so KvStore then includes the revisions that a finished sweep would keep.
/// So the hash never depends on the progress of a sweep. The empty record of a bump
/// (<see cref="StoredRevisions.PutBump"/>) counts, because etcd's index takes it for a live key.
/// </remarks>
public sealed class KvHash
{
    private const int EtcdKeyBytes = 17;

    private readonly IKeyHistory _history;
    private readonly IOrderedStore _store;
    private readonly bool _anyKept;
    private ItemRevision _next;

    /// <summary>
    /// The revision to which a restore bumped the store. Zero if there is no bump to hash, or once the bump is hashed.
    /// </summary>
    private Revision _bump;

    internal KvHash(IKeyHistory history, IOrderedStore store, Revision revision, Revision bump)
    {
        _history = history;
        _store = store;
        Revision = revision;
        Value = Crc32C.Of("key"u8);
        _bump = bump;
        _anyKept = bump > Revision.Zero || KeepsAny(history, revision);
    }

    /// <summary>The hash. It is complete when <see cref="Next(int)"/> has returned true.</summary>
    public uint Value { get; private set; }

    public Revision Revision { get; }

    /// <summary>
    /// The compacted revision that the hash takes into account; -1 if there was no compaction, as in HashKVResponse.
    /// </summary>
    public long CompactRevision => _history.Compacted == Revision.Zero ? -1 : _history.Compacted.Value;

    /// <summary>Hashes a limited number of stored revisions. True when all are hashed.</summary>
    public bool Next(int revisionsMax) => Next(revisionsMax, long.MaxValue);

    /// <summary>Like <see cref="Next(int)"/>, but also stops once <paramref name="bytesMax"/> bytes are read.</summary>
    public bool Next(int revisionsMax, long bytesMax)
    {
        using var scan = ScanFrom(_next);
        long bytes = 0;
        for (var count = 0; count < revisionsMax && bytes < bytesMax; count++)
        {
            if (!scan.MoveNext())
            {
                AddBump();
                return true;
            }

            var revision = StoreKeys.ReadRevisionKey(scan.Key);
            if (revision.Main > _bump)
                AddBump();
            if (Counts(revision, scan.Value, out var isTombstone))
                Add(revision, scan.Value, isTombstone);
            bytes += scan.Value.Length;
            _next = revision with { Sub = revision.Sub + 1 };
        }

        return false;
    }

    /// <summary>
    /// Lists the hashed pairs from revision <paramref name="from"/> onwards, each with its own checksum.
    /// </summary>
    public IEnumerable<(Revision Revision, byte[] Key, uint Hash)> Covered(Revision from)
    {
        if (from > Revision)
            yield break;
        using var scan = ScanFrom(new ItemRevision(from, 0));
        while (scan.MoveNext())
        {
            var revision = StoreKeys.ReadRevisionKey(scan.Key);
            if (Counts(revision, scan.Value, out _))
                yield return (
                    revision.Main,
                    scan.Value[KeyValueWire.KeyOf(scan.Value, out _)].ToArray(),
                    Crc32C.Append(Crc32C.Of(scan.Key), scan.Value)
                );
        }
    }

    private IStoreScan ScanFrom(ItemRevision from)
    {
        Span<byte> first = stackalloc byte[StoreKeys.RevisionKeyBytes];
        Span<byte> end = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(first, from);
        StoreKeys.WriteRevisionKey(end, new ItemRevision(Revision.Next, 0));
        return _store.Scan(first, end);
    }

    /// <summary>
    /// True if etcd's index would keep at least one key when compacting at a revision. etcd keeps the live keys, except
    /// those that were deleted and put again in that revision, because for them it finds the tombstone (key_index.go,
    /// doCompact). So the search skips at most the keys of one transaction.
    /// </summary>
    private static bool KeepsAny(IKeyHistory history, Revision at)
    {
        return history.AnyLive(at, (key, created) => !IsPutAgain(key, created));

        bool IsPutAgain(ReadOnlySpan<byte> key, Revision created) =>
            created == at && at > history.Compacted && history.Exists(key, new Revision(at.Value - 1));
    }

    private void AddBump()
    {
        if (_bump > Revision.Zero)
            Add(new ItemRevision(_bump, 0), [], isTombstone: false);
        _bump = Revision.Zero;
    }

    private void Add(ItemRevision revision, ReadOnlySpan<byte> stored, bool isTombstone)
    {
        Span<byte> etcdKey = stackalloc byte[EtcdKeyBytes + 1];
        BinaryPrimitives.WriteInt64BigEndian(etcdKey, revision.Main.Value);
        etcdKey[8] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(etcdKey[9..], revision.Sub);
        etcdKey[EtcdKeyBytes] = (byte)'t';
        Value = Crc32C.Append(Value, isTombstone ? etcdKey : etcdKey[..EtcdKeyBytes]);
        Value = Crc32C.Append(Value, stored);
    }

    private bool Counts(ItemRevision revision, ReadOnlySpan<byte> stored, out bool isTombstone)
    {
        var key = stored[KeyValueWire.KeyOf(stored, out isTombstone)];
        if (revision.Main > _history.Compacted)
            return true;
        if (isTombstone)
            return false;
        var liveAt = _anyKept ? Revision : _history.Compacted;
        return _history.IsLive(key, revision, liveAt);
    }
}
