using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>Computes etcd's hash of the key space at a revision (HashKV), in steps. The view must stay open until the end.</summary>
/// <remarks>
/// CRC-32C over the name of etcd's bucket, and then, in order, over every stored revision up to the hashed one. For each revision
/// it covers the key as etcd stores it (main, '_', sub, and 't' for a tombstone) and the stored pair. Revisions up to the compacted
/// one count only if they are their key's live version at the hashed revision. If etcd's index keeps no key there, etcd skips none,
/// so KvStore then includes the revisions that a finished sweep would keep. So the hash never depends on the progress of a sweep.
/// </remarks>
public sealed class KvHash
{
    private const int EtcdKeyBytes = 17;

    private readonly MvccView _view;
    private readonly IOrderedStore _store;
    private readonly bool _anyKept;
    private ItemRevision _next;

    internal KvHash(MvccView view, IOrderedStore store, Revision revision)
    {
        _view = view;
        _store = store;
        Revision = revision;
        Value = Crc32C.Of("key"u8);
        _anyKept = KeepsAny(view, revision);
    }

    /// <summary>The hash. It is complete when <see cref="Next(int)"/> has returned true.</summary>
    public uint Value { get; private set; }

    /// <summary>The hashed revision.</summary>
    public Revision Revision { get; }

    /// <summary>The compacted revision that the hash takes into account; -1 if there was no compaction, as in HashKVResponse.</summary>
    public long CompactRevision => _view.Compacted == Revision.Zero ? -1 : _view.Compacted.Value;

    /// <summary>Hashes a limited number of stored revisions. True when all are hashed.</summary>
    public bool Next(int revisionsMax) => Next(revisionsMax, long.MaxValue);

    /// <summary>As <see cref="Next(int)"/>, but also ends with the revision that reaches <paramref name="bytesMax"/>.</summary>
    public bool Next(int revisionsMax, long bytesMax)
    {
        Span<byte> first = stackalloc byte[StoreKeys.RevisionKeyBytes];
        Span<byte> end = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(first, _next);
        StoreKeys.WriteRevisionKey(end, new ItemRevision(Revision.Next, 0));
        using var scan = _store.Scan(first, end);
        for (var (count, bytes) = (0, 0L); count < revisionsMax && bytes < bytesMax; count++)
        {
            if (!scan.MoveNext())
                return true;
            var revision = StoreKeys.ReadRevisionKey(scan.Key);
            Add(revision, scan.Value);
            bytes += scan.Value.Length;
            _next = revision with { Sub = revision.Sub + 1 };
        }

        return false;
    }

    /// <summary>
    /// True if etcd's index keeps at least one key at a revision. It keeps keys that are live there, except those that this
    /// revision itself deleted and put again, because it then finds the tombstone (key_index.go, doCompact). All keys checked
    /// before the first kept one belong to a single transaction.
    /// </summary>
    private static bool KeepsAny(MvccView view, Revision at)
    {
        for (var live = view.Seek([0], [0], at); live.MoveNext();)
        {
            var isPutAgain = live.Version.Created == at && at > view.Compacted && view.TryGet(live.Key, new Revision(at.Value - 1), out _);
            if (!isPutAgain)
                return true;
        }

        return false;
    }

    private void Add(ItemRevision revision, ReadOnlySpan<byte> stored)
    {
        var key = stored[KeyValueWire.KeyOf(stored, out var isTombstone)];
        if (revision.Main <= _view.Compacted && !Counts(key, revision, isTombstone))
            return;
        Span<byte> etcdKey = stackalloc byte[EtcdKeyBytes + 1];
        BinaryPrimitives.WriteInt64BigEndian(etcdKey, revision.Main.Value);
        etcdKey[8] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(etcdKey[9..], revision.Sub);
        etcdKey[EtcdKeyBytes] = (byte)'t';
        Value = Crc32C.Append(Value, isTombstone ? etcdKey : etcdKey[..EtcdKeyBytes]);
        Value = Crc32C.Append(Value, stored);
    }

    private bool Counts(ReadOnlySpan<byte> key, ItemRevision revision, bool isTombstone) =>
        !isTombstone
        && _view.TryGet(key, _anyKept ? Revision : _view.Compacted, out var version)
        && version.Modified == revision;
}
