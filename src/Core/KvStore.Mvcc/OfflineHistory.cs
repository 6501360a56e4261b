using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Finds the versions of keys in a store that no member is using. It seeks in the key table instead of building the
/// index, so its memory does not depend on the number of keys. One thread.
/// </summary>
public sealed class OfflineHistory : IKeyHistory
{
    private readonly IOrderedStore _store;
    private readonly RepeatedKeys _repeated;
    private readonly ByteWriter _from = new();
    private readonly ByteWriter _end = new();

    /// <summary>
    /// Reads the whole key table once, to find the current revision and the keys with several versions.
    /// </summary>
    public OfflineHistory(IOrderedStore store)
    {
        StoredRevisions.RefuseFormerLayout(store);
        _store = store;
        _repeated = new RepeatedKeys(store.Sizes.TotalBytes);
        Compacted = StoredRevisions.ReadCompaction(store).Scheduled;
        // The current revision is at least the compacted one, even if the compaction left no version of it (M8).
        var current = Math.Max(Compacted.Value, 1);
        using var scan = ScanKeyTable();
        while (scan.MoveNext())
        {
            _repeated.Add(StoreKeys.ReadKeyKey(scan.Key, out var revision));
            current = Math.Max(current, revision.Main.Value);
        }

        Current = new Revision(current);
    }

    public Revision Current { get; }

    public Revision Compacted { get; }

    /// <summary>Like <see cref="MvccView.BeginHash"/>.</summary>
    public KvHash BeginHash(Revision at)
    {
        var revision = at == Revision.Zero ? Current : at;
        Check.That(
            revision >= Compacted && revision <= Current,
            "the hashed revision is between the compacted and the current one"
        );
        return new KvHash(this, _store, revision, StoredRevisions.ReadBump(_store));
    }

    public bool IsLive(ReadOnlySpan<byte> key, ItemRevision put, Revision at)
    {
        if (!_repeated.MayContain(key))
            return true;
        using var later = ScanVersions(key, put with { Sub = put.Sub + 1 }, at);
        return !MoveToVersionOf(key, later);
    }

    public bool Exists(ReadOnlySpan<byte> key, Revision at)
    {
        var exists = false;
        using var versions = ScanVersions(key, from: default, at);
        while (MoveToVersionOf(key, versions))
        {
            StoreKeys.ReadKeyKey(versions.Key, out var revision);
            exists = !KeyTableRow.Read(revision, versions.Value).IsTombstone;
        }

        return exists;
    }

    public bool AnyLive(Revision at, Func<ReadOnlySpan<byte>, Revision, bool> condition)
    {
        using var scan = ScanKeyTable();
        while (scan.MoveNext())
        {
            var key = StoreKeys.ReadKeyKey(scan.Key, out var revision);
            var record = KeyTableRow.Read(revision, scan.Value);
            var isLive = revision.Main <= at && !record.IsTombstone && IsLive(key, revision, at);
            if (isLive && condition(key, new Revision(record.Created)))
                return true;
        }

        return false;
    }

    /// <summary>Skips the rows of keys that are mixed with those of this key (see <see cref="StoreKeys"/>).</summary>
    private static bool MoveToVersionOf(ReadOnlySpan<byte> key, IStoreScan scan)
    {
        while (scan.MoveNext())
        {
            if (StoreKeys.ReadKeyKey(scan.Key, out _).SequenceEqual(key))
                return true;
        }

        return false;
    }

    private IStoreScan ScanKeyTable() => _store.Scan([StoreKeys.KeyTable], [StoreKeys.KeyTable + 1]);

    private IStoreScan ScanVersions(ReadOnlySpan<byte> key, ItemRevision from, Revision last)
    {
        StoreKeys.WriteKeyKey(_from, key, from);
        StoreKeys.WriteKeyKey(_end, key, new ItemRevision(last.Next, 0));
        return _store.Scan(_from.WrittenSpan, _end.WrittenSpan);
    }
}
