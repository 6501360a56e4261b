using System.Linq;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// A stopped member's data, as the source of a new cluster: its store, with every entry of its log applied as by
/// <see cref="ForcedCluster"/>. Opening changes the files, so pass a copy, or <see cref="UnwrittenFiles"/> and
/// <see cref="UnwrittenStores"/>.
/// </summary>
public sealed class RecoveredData : IDisposable
{
    /// <summary>The size of one write: large enough to be cheap, and small compared to a memtable.</summary>
    private const int BatchBytes = 1 << 20;

    private readonly MemberRestore _restored;
    private readonly ForcedCluster.Former _former;
    private readonly StoreBatch _batch = new();

    private RecoveredData(MemberRestore restored, ForcedCluster.Former former) =>
        (_restored, _former) = (restored, former);

    public ClusterId Cluster => _restored.Identity.Cluster;

    public Member Self => _former.Members.Find(_restored.Identity.Member)!;

    /// <summary>The members of the old cluster, including this one.</summary>
    public IReadOnlyCollection<Member> Members => _former.Members.Members;

    /// <summary>
    /// The last entry. Of two members, the one with the higher term, and then the higher index, has the newer data.
    /// </summary>
    public AppliedState Last => _former.Last;

    public Revision Revision => _restored.Store.Mvcc.Writer.Current;

    /// <summary>True if the voters other than this member are a majority, and so can go on without it.</summary>
    public bool HaveOthersAMajority
    {
        get
        {
            var voters = Members.Count(static member => !member.IsLearner);
            return (Self.IsLearner ? voters : voters - 1) > voters / 2;
        }
    }

    public IReadOnlyList<Alarm> Alarms => _restored.Applier.Alarms.Alarms;

    /// <summary>
    /// The plan for a cluster of only this member. It keeps the cluster and member IDs, so that a former member that
    /// returns is told that it was left behind. It keeps the term, because clients distrust a term that falls.
    /// </summary>
    public BootstrapPlan Plan =>
        BootstrapPlan.Found(Cluster, Self.Id, [Self]) with
        {
            Removed = _restored.Applier.Cluster.Members.Removed,
            TermMin = _restored.Raft.HardState.Term,
        };

    public IOrderedStore Store => _restored.Store.Store;

    /// <summary>
    /// True if a restore or a recovery has made this a cluster of one, and the member has not run since.
    /// </summary>
    public bool IsUnusedRestore =>
        Members.Count == 1 && Last.Term == FoundingLog.Term && _restored.Applier.Cluster.Id != default;

    /// <exception cref="StorageException">The data is damaged, or its member was removed.</exception>
    public static RecoveredData Open(
        IFileSystem files,
        IOrderedStoreProvider stores,
        NodeOptions copy,
        IChangeObserver? changes = null
    )
    {
        static Action AtOnce(string name, Action work)
        {
            work();
            return static () => { };
        }

        var restored = MemberRestore.Open(
            new StartPlatform(files, stores, NoTrace.Instance, AtOnce, changes),
            copy with
            {
                ForcesNewCluster = true,
            },
            BootstrapPlan.Restart,
            store => new Applier(store.Mvcc, store.Store, copy.Applier, NoTrace.Instance)
        );
        return new RecoveredData(restored, restored.Former!);
    }

    /// <summary>
    /// Copies keys, leases, users and limits to an empty store, as a restore does. Members and alarms belong to the old
    /// cluster and are left out.
    /// </summary>
    /// <param name="store">The target. The caller must flush it.</param>
    /// <param name="revision">
    /// At least <see cref="Revision"/>. If it is higher, all lower revisions are compacted.
    /// </param>
    /// <param name="onStep">Called often. It may throw to end the work.</param>
    public void Fill(IOrderedStore store, Revision revision, Action onStep)
    {
        Check.That(
            revision >= Revision && revision <= StoredRevisions.RevisionMax,
            "a recovery keeps or raises the revision"
        );
        var scratch = new ByteWriter();
        using (var scan = StoredRevisions.Scan(Store))
        {
            while (scan.MoveNext())
            {
                var position = StoredRevisions.PlaceOf(scan.Key);
                var isTombstone = StoredRevisions.IsTombstone(scan.Value);
                if (StoredRevisions.TryPut(_batch, position, isTombstone, scan.Value, scratch, out _) is { } wrong)
                    throw new StorageException(
                        StorageFailure.Corrupt,
                        $"the store is damaged at revision {position}: {wrong}"
                    );
                WriteWhenFull(store, onStep);
            }
        }

        CopyTable(StateTables.Leases[0], store, onStep);
        CopyTable(StateTables.Orphans[0], store, onStep);
        // The table of users also holds the roles, the state of authentication and the limits on key prefixes.
        CopyTable(StateTables.Users[0], store, onStep);
        var (scheduled, finished) = StoredRevisions.ReadCompaction(Store);
        StoredRevisions.PutCompaction(_batch, revision > Revision ? revision : scheduled, finished);
        store.Write(_batch);
        _batch.Clear();
    }

    public void Dispose()
    {
        Store.Dispose();
        _restored.Log.Dispose();
    }

    private void CopyTable(byte table, IOrderedStore store, Action onStep)
    {
        using var scan = Store.Scan([table], [(byte)(table + 1)]);
        while (scan.MoveNext())
        {
            _batch.Put(scan.Key, scan.Value);
            WriteWhenFull(store, onStep);
        }
    }

    private void WriteWhenFull(IOrderedStore store, Action onStep)
    {
        if (_batch.Length < BatchBytes)
            return;
        store.Write(_batch);
        _batch.Clear();
        onStep();
    }
}
