using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Fills an empty store with the state of a moment. Members and alarms are not archived: the store is for a new
/// cluster.
/// </summary>
public static class ArchiveRestore
{
    /// <summary>
    /// For the revisions that clients saw, but the archive did not: a week at 1,650 a second. etcd's manual uses the
    /// same.
    /// </summary>
    private const long UnarchivedRevisions = 1_000_000_000;

    /// <summary>
    /// The size of one write. Large enough to make writes cheap, and small compared to a memory table.
    /// </summary>
    private const int BatchBytes = 1 << 20;

    private const int SweepVersions = 4096;

    /// <summary>
    /// The bump that takes a restored revision above all that clients can have seen: to the time in microseconds,
    /// because an earlier restore may have left no trace in this archive. So members that are not given the same bump
    /// refuse each other (ADR 0039).
    /// </summary>
    public static long BumpAbove(Revision highest, Revision restored, DateTime now) =>
        Math.Max(Math.Max(highest.Value, restored.Value) + UnarchivedRevisions, ArchiveTimes.ToMicros(now))
        - restored.Value;

    /// <param name="replay">The moment.</param>
    /// <param name="store">An empty store. The caller must flush it.</param>
    /// <param name="bumpOf">
    /// What to add to the revision of the restored position. Unless it is zero, all lower revisions are compacted.
    /// </param>
    /// <param name="onStep">Called often while nothing is read from the archive. It may throw to end the work.</param>
    /// <returns>The revision of the store.</returns>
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
        if (compacted > replay.Manifest.Swept)
            Sweep(store, onStep);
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
    /// Notes in a store that was filled from a member's own that it continues that member's history after
    /// <paramref name="branch"/>.
    /// </summary>
    public static void MarkAsContinued(IOrderedStore store, IOrderedStore former, Revision branch)
    {
        var batch = new StoreBatch();
        ArchiveLineage.Load(former).ContinuedAs(history: 0, branch).Put(batch);
        store.Write(batch);
    }

    /// <summary>Adds what etcd's file must have, for a store that becomes a snapshot instead of a member.</summary>
    public static void MarkAsSnapshot(IOrderedStore store, ArchivePosition restored)
    {
        var batch = new StoreBatch();
        MetaRecords.PutConsistent(batch, restored.Index, new Term(1));
        store.Write(batch);
    }

    /// <summary>
    /// The store has every version since the base. A member would count the compacted ones against its quota until it
    /// has swept them.
    /// </summary>
    private static void Sweep(IOrderedStore store, Action onStep)
    {
        var sweep = MvccStore.Open(store, new MvccOptions(), NoTrace.Instance).Sweep;
        while (sweep.Finished < sweep.Scheduled)
        {
            Check.That(
                sweep.Next(SweepVersions) != SweepProgress.WaitingForViews,
                "no view of a restored store is open"
            );
            onStep();
        }
    }
}
