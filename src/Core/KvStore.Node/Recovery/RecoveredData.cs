using System.Linq;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// A stopped member's data, as the source of a new cluster: its store, with every entry of its log applied as by
/// <see cref="ForcedCluster"/>. Opening changes the files, so pass a copy, or use <see cref="RecoverySource"/>.
/// </summary>
public sealed class RecoveredData : IDisposable
{
    /// <summary>The size of one write: large enough to be cheap, and small compared to a memtable.</summary>
    private const int BatchBytes = 1 << 20;

    private readonly MemberRestore _restored;
    private readonly ForcedCluster.Former _former;
    private readonly StoreBatch _batch = new();
    private IOrderedStore? _damagedStore;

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

    /// <summary>The first failed read of the store. Null if the store is sound.</summary>
    public string? Damage { get; private set; }

    /// <summary>True if a stored version is unreadable. <see cref="Fill"/> then copies only current versions.</summary>
    public bool HasLostVersions => Values is { LostVersions: > 0 };

    /// <summary>
    /// The entry that needs an unreadable value. Its command and all later ones are left out. Null if all are applied.
    /// </summary>
    public LogIndex? FirstSkipped { get; private init; }

    /// <summary>
    /// The lowest revision for <see cref="Fill"/>. After a loss, even a watch that waits for the next revision must
    /// find it compacted, so that its client lists the keys again.
    /// </summary>
    public Revision RevisionMin => HasLostVersions ? Revision.Next.Next : Revision;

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

    /// <summary>Says how the log has lost its end, and with it perhaps acknowledged writes. Otherwise null.</summary>
    public string? LostEnd => _restored.LostEnd;

    /// <summary>True if the log goes on after <see cref="LostEnd"/>, but cannot be read there.</summary>
    public bool EndsAtDamage => _restored.EndsAtDamage;

    /// <summary>Says why the store was read without the log, which may have had later writes. Otherwise null.</summary>
    public string? LostLog { get; internal set; }

    public IOrderedStore Store => _restored.Store.Store;

    /// <summary>
    /// True if a restore or a recovery has made this a cluster of one, and the member has not run since.
    /// </summary>
    public bool IsUnusedRestore =>
        Members.Count == 1 && Last.Term == FoundingLog.Term && _restored.Applier.Cluster.Id != default;

    /// <summary>Null unless the store's values are read around damage.</summary>
    internal ReadableValues? Values { get; set; }

    internal MvccReader Keys => _restored.Store.Mvcc.Writer;

    /// <exception cref="StorageException">The data is damaged, or its member was removed.</exception>
    public static RecoveredData Open(
        IFileSystem files,
        IOrderedStoreProvider stores,
        NodeOptions copy,
        IChangeObserver? changes = null
    ) => Open(files, stores, copy, changes, new ReplayProgress());

    internal static RecoveredData Open(
        IFileSystem files,
        IOrderedStoreProvider stores,
        NodeOptions copy,
        IChangeObserver? changes,
        ReplayProgress progress
    )
    {
        static Action AtOnce(string name, Action work)
        {
            work();
            return static () => { };
        }

        // Responses and the digest would read values, which may be damaged. A recovery needs neither.
        var applying = copy.Applier with { IsAwaitedHere = static _ => false, RestartsDigest = false };
        var restored = MemberRestore.Open(
            new StartPlatform(files, stores, NoTrace.Instance, AtOnce, changes)
            {
                FirstSkipped = progress.FirstSkipped,
            },
            copy with
            {
                ForcesNewCluster = true,
            },
            BootstrapPlan.Restart,
            store => progress.Applier = new Applier(store.Mvcc, store.Store, applying, NoTrace.Instance)
        );
        return new RecoveredData(restored, restored.Former!) { FirstSkipped = progress.FirstSkipped };
    }

    /// <summary>
    /// True if the data knows of no other member, present or former, and no operator has restored it. The first member
    /// of a grown cluster has such data after a start without its disk, and each restart raises its term.
    /// </summary>
    /// <param name="identity">The content of the directory's <see cref="IdentityFile"/>, if it is readable.</param>
    public bool MayBeEmptied(Introduction? identity)
    {
        var isRestored = IsUnusedRestore || identity is { RestoredAt: not 0 };
        return Members.Count == 1 && _former.Members.Removed.Count == 0 && !isRestored;
    }

    /// <summary>Reports the keys whose current value is unreadable, in key order, and returns their number.</summary>
    public long ListLostKeys(Action<ReadOnlySpan<byte>> onKey)
    {
        if (!HasLostVersions)
            return 0;
        var count = 0L;
        for (var cursor = Keys.Seek([0], [0], Revision.Zero); cursor.MoveNext(); )
        {
            if (!Values!.IsLost(cursor.Version.Modified))
                continue;
            onKey(cursor.Key);
            count++;
        }

        return count;
    }

    /// <summary>
    /// Copies keys, leases, users and limits to an empty store, as a restore does. Members and alarms belong to the old
    /// cluster and are left out.
    /// </summary>
    /// <param name="store">The target. The caller must flush it.</param>
    /// <param name="revision">
    /// At least <see cref="RevisionMin"/>. If it is higher, all lower revisions are compacted.
    /// </param>
    /// <param name="onStep">Called often. It may throw to end the work.</param>
    public void Fill(IOrderedStore store, Revision revision, Action onStep)
    {
        Check.That(
            revision >= RevisionMin && revision <= StoredRevisions.RevisionMax,
            "a recovery keeps or raises the revision"
        );
        var scratch = new ByteWriter();
        using (var scan = StoredRevisions.Scan(Store))
        {
            while (scan.MoveNext())
            {
                // If a lost value or deletion were just left out, the version before it would become current.
                if (!HasLostVersions || IsCurrent(scan))
                    StoredRevisions.Copy(scan, _batch, scratch);
                WriteWhenFull(store, onStep);
            }
        }

        CopyTable(StateTables.Leases[0], store, onStep);
        CopyTable(StateTables.Orphans[0], store, onStep);
        // The table of users also holds the roles, the state of authentication, the limits and the settings.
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
        _damagedStore?.Dispose();
    }

    /// <summary>Records the damage, and takes over the damaged store, which stays open as long as this data.</summary>
    internal void OnDamage(string damage, IOrderedStore? store)
    {
        Damage = damage;
        _damagedStore = store;
    }

    private bool IsCurrent(IStoreScan revisions) =>
        Keys.TryGet(StoredRevisions.KeyOf(revisions.Value), Revision.Zero, out var current)
        && current.Modified == StoredRevisions.PlaceOf(revisions.Key);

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
