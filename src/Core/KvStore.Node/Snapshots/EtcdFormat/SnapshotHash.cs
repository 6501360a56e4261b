using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>The result of `hashkv` for a file or a store: the same hash that members return for HashKV.</summary>
/// <param name="Hash">The hash.</param>
/// <param name="HashRevision">The hashed revision.</param>
/// <param name="CompactRevision">The compacted revision; -1 if there was no compaction.</param>
public sealed record SnapshotHash(uint Hash, Revision HashRevision, long CompactRevision)
{
    private const int RevisionsAtOnce = 100_000;

    /// <param name="source">The snapshot file.</param>
    /// <param name="store">An empty store into which the file is read. The caller must remove it.</param>
    /// <param name="at">The revision to hash; zero for the current one.</param>
    /// <param name="trace">Receives the events of the key space.</param>
    public static SnapshotHash Of(SnapshotSource source, IOrderedStore store, Revision at, ITraceSink trace)
    {
        SnapshotImport.Run(source, store, bump: 0);
        return Of(store, at, trace);
    }

    /// <param name="store">The store of a member. It is only read.</param>
    /// <param name="at">The revision to hash; zero for the current one.</param>
    /// <param name="trace">Receives the events of the key space.</param>
    public static SnapshotHash Of(IOrderedStore store, Revision at, ITraceSink trace)
    {
        using var view = MvccStore.Open(store, new MvccOptions(), trace).OpenView();
        if (at > view.Current)
            throw new StorageException(StorageFailure.NotFound, "mvcc: required revision is a future revision");
        if (at > Revision.Zero && at < view.Compacted)
            throw new StorageException(StorageFailure.NotFound, "mvcc: required revision has been compacted");
        var hash = view.BeginHash(at);
        while (!hash.Next(RevisionsAtOnce)) { }

        return new SnapshotHash(hash.Value, hash.Revision, hash.CompactRevision);
    }
}
