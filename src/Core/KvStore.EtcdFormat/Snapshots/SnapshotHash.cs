using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.EtcdFormat;

/// <summary>
/// The result of `hashkv` for a file or a store: the same hash that members return for HashKV. CompactRevision is -1 if
/// there was no compaction.
/// </summary>
public sealed record SnapshotHash(uint Hash, Revision HashRevision, long CompactRevision)
{
    /// <summary>Even the largest values then take under a second, so the caller can cancel in time.</summary>
    private const int RevisionsAtOnce = 250;

    /// <summary>
    /// Hashes a store at a revision (zero: the current one), without changing the store.
    /// <paramref name="onHashed"/> gets the number of versions so far, and may throw to cancel.
    /// </summary>
    public static SnapshotHash Of(IOrderedStore store, Revision at, Action<long>? onHashed = null)
    {
        var history = new OfflineHistory(store);
        if (at > history.Current)
            throw new StorageException(StorageFailure.NotFound, "mvcc: required revision is a future revision");
        if (at > Revision.Zero && at < history.Compacted)
            throw new StorageException(StorageFailure.NotFound, "mvcc: required revision has been compacted");
        var hash = history.BeginHash(at);
        for (long hashed = RevisionsAtOnce; !hash.Next(RevisionsAtOnce); hashed += RevisionsAtOnce)
            onHashed?.Invoke(hashed);

        return new SnapshotHash(hash.Value, hash.Revision, hash.CompactRevision);
    }
}
