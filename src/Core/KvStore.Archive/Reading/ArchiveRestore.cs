using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Fills an empty store with an archived state. Members and alarms are not archived: the store is for a new cluster.
/// </summary>
public static class ArchiveRestore
{
    /// <summary>
    /// The size of one write. Large enough to make writes cheap, and small compared to a memory table.
    /// </summary>
    private const int BatchBytes = 1 << 20;

    /// <summary>
    /// Replays the archive into an empty store, which the caller must flush, and returns the store's revision. The
    /// result of <paramref name="bumpOf"/> is added to the revision; unless it is zero, all lower revisions are
    /// compacted. <paramref name="onStep"/> is called often during work that reads nothing from the archive, and may
    /// throw to cancel.
    /// </summary>
    public static Revision Run(
        ArchiveReplay replay,
        IOrderedStore store,
        Func<ArchivePosition, long> bumpOf,
        Action onStep
    )
    {
        var batch = new StoreBatch();
        var scratch = new ByteWriter();
        replay.Run(
            version =>
            {
                var fault = StoredRevisions.TryPut(
                    batch,
                    version.Revision,
                    version.IsDeletion,
                    version.Pair.Span,
                    scratch,
                    out _
                );
                Check.That(fault is null, "the reader passes on only valid versions");
                WriteWhenFull();
            },
            record =>
            {
                byte[] key = [.. ArchivedRecord.PrefixOf(record.Table), .. record.Name.Span];
                if (record.IsDeleted)
                    batch.Delete(key);
                else
                    batch.Put(key, record.Value.Span);
                WriteWhenFull();
            }
        );
        var reached = replay.Reached.Revision;
        var bump = bumpOf(replay.Reached);
        if (bump > StoredRevisions.RevisionMax.Value - reached.Value)
            throw new ArchiveException("the revision cannot be raised that far; use a smaller --bump-revision");
        var current = new Revision(reached.Value + bump);
        var compacted = bump > 0 ? current : replay.Compacted;
        StoredRevisions.PutCompaction(batch, compacted, replay.Manifest.Swept);
        new ArchiveLineage(0, replay.History, reached).Put(batch);
        store.Write(batch);
        // The replay has written every version since the base, and a member would count the compacted ones against its
        // quota until it has removed them.
        if (compacted > replay.Manifest.Swept)
            OfflineSweep.Run(store, onStep);
        return current;

        void WriteWhenFull()
        {
            if (batch.Length < BatchBytes)
                return;
            store.Write(batch);
            batch.Clear();
        }
    }

    /// <summary>
    /// Records the origin of a store that was filled from a snapshot of revision <paramref name="branch"/>.
    /// <paramref name="parent"/> is the snapshot's history, or zero if that is not known.
    /// </summary>
    public static void MarkAsRestored(IOrderedStore store, ulong parent, Revision branch)
    {
        var batch = new StoreBatch();
        new ArchiveLineage(0, parent, branch).Put(batch);
        store.Write(batch);
    }

    /// <summary>
    /// Adds the consistent index that an etcd snapshot file needs, for a store that is exported instead of served.
    /// </summary>
    public static void MarkAsSnapshot(IOrderedStore store, ArchivePosition restored)
    {
        var batch = new StoreBatch();
        MetaRecords.PutConsistent(batch, restored.Index, new Term(1));
        store.Write(batch);
    }
}
