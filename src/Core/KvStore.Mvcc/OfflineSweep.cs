using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Finishes the scheduled compaction of a store that no member is using. It leaves the same versions as
/// <see cref="CompactionSweep"/> (S-1), but scans the key table instead of building the index. So its memory does not
/// depend on the number of keys. One thread.
/// </summary>
public sealed class OfflineSweep
{
    /// <summary>The size of one write: large enough to be cheap, and small compared to a memtable.</summary>
    private const int BatchBytes = 1 << 20;

    private readonly IOrderedStore _store;
    private readonly Revision _compacted;
    private readonly StoreBatch _batch = new();
    private readonly ByteWriter _keyKey = new();

    /// <summary>
    /// The keys that may have further rows. There can be several, because the rows of a key and of its prefixes may be
    /// mixed (see <see cref="StoreKeys"/>).
    /// </summary>
    private readonly List<OpenKey> _open = [];

    private OfflineSweep(IOrderedStore store, Revision compacted) => (_store, _compacted) = (store, compacted);

    /// <summary>The caller must flush the store. <paramref name="onStep"/> is called often, and may throw.</summary>
    public static void Run(IOrderedStore store, Action onStep) =>
        new OfflineSweep(store, StoredRevisions.ReadCompaction(store).Scheduled).Sweep(onStep);

    private void Sweep(Action onStep)
    {
        using (var scan = _store.Scan([StoreKeys.KeyTable], [StoreKeys.KeyTable + 1]))
        {
            while (scan.MoveNext())
            {
                var key = StoreKeys.ReadKeyKey(scan.Key, out var revision);
                if (revision.Main <= _compacted)
                    OnVersion(Find(key, scan.Key[1..]), revision, KeyTableRow.Read(revision, scan.Value).IsTombstone);
                if (_batch.Length >= BatchBytes)
                {
                    _store.Write(_batch);
                    _batch.Clear();
                }

                onStep();
            }
        }

        StoredRevisions.PutCompaction(_batch, _compacted, finished: _compacted);
        _store.Write(_batch);
    }

    /// <summary>
    /// Returns the state of this row's key, and forgets the keys that have no more rows. The rows are sorted, and each
    /// begins with its key. So a key that is not a prefix of this row has no more rows.
    /// </summary>
    private OpenKey Find(ReadOnlySpan<byte> key, ReadOnlySpan<byte> row)
    {
        OpenKey? found = null;
        for (var i = _open.Count - 1; i >= 0; i--)
        {
            if (!row.StartsWith(_open[i].Key))
                _open.RemoveAt(i);
            else if (key.SequenceEqual(_open[i].Key))
                found = _open[i];
        }

        if (found is not null)
            return found;
        _open.Add(new OpenKey(key.ToArray()));
        return _open[^1];
    }

    private void OnVersion(OpenKey key, ItemRevision revision, bool isTombstone)
    {
        if (key.KeepsRest)
            return;
        if (key.LastPut is { } replaced)
            Remove(key.Key, replaced);
        key.LastPut = isTombstone ? null : revision;
        if (isTombstone && revision.Main == _compacted)
            key.KeepsRest = true;
        else if (isTombstone)
            Remove(key.Key, revision);
    }

    private void Remove(ReadOnlySpan<byte> key, ItemRevision revision)
    {
        Span<byte> revisionKey = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(revisionKey, revision);
        _batch.Delete(revisionKey);
        StoreKeys.WriteKeyKey(_keyKey, key, revision);
        _batch.Delete(_keyKey.WrittenSpan);
    }

    private sealed class OpenKey(byte[] key)
    {
        public byte[] Key => key;

        /// <summary>The key's last version so far, if that is a put.</summary>
        public ItemRevision? LastPut { get; set; }

        /// <summary>True after a tombstone at exactly the compacted revision. It and all later versions stay.</summary>
        public bool KeepsRest { get; set; }
    }
}
