using System.Threading;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// One attempt to replace the member's store with the store of another member, the donor (DAMAGE-3). The
/// <see cref="SnapshotReceiver"/> puts the new store beside the old one, and <see cref="TryInstall"/> exchanges the two
/// while the member is stopped. So raft sees a restart, and the log keeps its term, vote and entries.
/// </summary>
/// <remarks>
/// <code>
/// Expected ──► Receiving ──► Received
///    └────────────┴────────► Failed
/// </code>
/// Any thread may read the stage, and give up a repair that is still expected. All other changes come from the
/// Background lane. After a crash, the next start removes the received store.
/// </remarks>
/// <param name="donor">The member that is asked for its store.</param>
/// <param name="cause">Decides what becomes of the old store.</param>
/// <param name="history">The ID of this member's history, or 0 if it knows none.</param>
public sealed class StoreRepair(MemberId donor, RepairCause cause, ulong history)
{
    private static readonly Progress _expected = new(RepairStage.Expected);

    private Progress _progress = _expected;

    public MemberId Donor => donor;

    public RepairCause Cause => cause;

    public RepairStage Stage => Volatile.Read(ref _progress).Stage;

    public bool IsUnderWay => Stage is RepairStage.Expected or RepairStage.Receiving;

    /// <summary>Why the repair has failed; empty in all other stages.</summary>
    public string Problem => Volatile.Read(ref _progress).Problem;

    /// <summary>
    /// True if this member's disk could not take the store, or has damaged it. That counts as a repair.
    /// </summary>
    public bool IsSpoiledByDisk => Volatile.Read(ref _progress).IsSpoiledByDisk;

    /// <summary>The path of the received store; empty in all other stages.</summary>
    internal string ReceivedPath => Volatile.Read(ref _progress).Path;

    /// <summary>Ends the repair, unless the donor has begun to send.</summary>
    public void GiveUp(string problem) => TryLeaveExpected(new Progress(RepairStage.Failed) { Problem = problem });

    /// <summary>
    /// Makes the received store the store of the stopped member. If the new store and the log do not fit together, the
    /// repair fails instead, and nothing is changed.
    /// </summary>
    /// <param name="files">The member's disk.</param>
    /// <param name="stores">The member's stores.</param>
    /// <param name="options">The member's directories.</param>
    /// <param name="oldStore">The path of the replaced store, which stays on disk.</param>
    public bool TryInstall(IFileSystem files, IOrderedStoreProvider stores, NodeOptions options, out string oldStore)
    {
        Check.That(Stage == RepairStage.Received, "only a complete store replaces the member's");
        var path = ReceivedPath;
        var opened = OpenedLog.Read(files, options, NoTrace.Instance, WriteAheadLog.Hold(files, options.WalDirectory));
        using var log = opened.Log;
        (LogIndex Index, Term Term) last;
        using (var store = stores.Open(path))
            last = MetaRecords.ReadConsistent(store);
        var catalog = StoreCatalog.Open(files, stores, options.StoreDirectory);
        oldStore = catalog.Current;
        if (MisfitOf(opened, catalog, last) is { } misfit)
        {
            Fail(misfit);
            return false;
        }

        if (cause == RepairCause.Damage)
            catalog.ReplaceDamaged(path, last);
        else
            catalog.Adopt(path, last, keepsOld: true);
        return true;
    }

    internal static string BehindLog(LogIndex storeEnd) =>
        $"its store ends at entry {storeEnd}, and this member's log may lack the entries after that";

    internal bool TryBeginReceiving() => TryLeaveExpected(new Progress(RepairStage.Receiving));

    /// <summary>
    /// True if a received store belongs to another founding or restore of the cluster. Indexes and terms cannot show
    /// that. A store has no history ID if an older release has applied that ID; the handshake alone then decides.
    /// </summary>
    internal bool IsOfOtherHistory(IOrderedStore received) =>
        history != 0 && StateTables.History(received) is not 0 and var other && other != history;

    internal void OnReceived(string path) =>
        Volatile.Write(ref _progress, new Progress(RepairStage.Received) { Path = path });

    internal void Fail(string problem, bool isSpoiledByDisk = false) =>
        Volatile.Write(
            ref _progress,
            new Progress(RepairStage.Failed) { Problem = problem, IsSpoiledByDisk = isSpoiledByDisk }
        );

    private bool TryLeaveExpected(Progress next) =>
        ReferenceEquals(Interlocked.CompareExchange(ref _progress, next, _expected), _expected);

    /// <summary>Why the log cannot continue a store that ends at this entry, or null if it can.</summary>
    private static string? MisfitOf(OpenedLog opened, StoreCatalog catalog, (LogIndex Index, Term Term) last)
    {
        var (log, found) = opened;
        // A member acknowledges a snapshot before its log moves there. Only the old store then has those entries.
        if (catalog.LogBegins is { } snapshot && snapshot.Index > last.Index && opened.Lacks(snapshot))
            return BehindLog(last.Index);
        if (last.Index.Next < log.FirstIndex || !CanRead(log, last.Index.Next))
            return BehindLog(last.Index);
        // Entries that are not committed may differ from the donor's. The start drops those, as after a snapshot.
        var committed = LogIndex.Max(found.HardState.Commit, found.Start.Index);
        var contradicts =
            last.Index <= committed ? last.Term != log.TermAt(last.Index) : last.Term < log.TermAt(committed);
        return contradicts
            ? $"its store ends at entry {last.Index} of term {last.Term}, which contradicts this member's log"
            : null;
    }

    /// <summary>
    /// True if the entries from the given index to the log's snapshot mark (the store's last flushed index) are
    /// readable. Opening the log checks only later entries, and damage must be found before the store is replaced.
    /// </summary>
    private static bool CanRead(WriteAheadLog log, LogIndex from)
    {
        try
        {
            MemberInspection.ReadKeptEntries(log, from);
            return true;
        }
        catch (StorageException)
        {
            return false;
        }
    }

    private sealed record Progress(RepairStage Stage)
    {
        public string Path { get; init; } = "";

        public string Problem { get; init; } = "";

        public bool IsSpoiledByDisk { get; init; }
    }
}

public enum RepairCause
{
    /// <summary>The store cannot be read. It is kept within the bounds of <see cref="StoreCatalog.Damaged"/>.</summary>
    Damage = 0,

    /// <summary>After a takeover from etcd, the store differs from the majority's. It is never removed.</summary>
    Takeover,
}

public enum RepairStage
{
    /// <summary>The donor has not begun to send its store.</summary>
    Expected = 0,
    Receiving,
    Received,
    Failed,
}

/// <summary>A process that can receive a store for a repair. Any thread.</summary>
public interface IRepairTarget : IPeerInbox
{
    /// <summary>Call this before the donor is asked. If the repair cannot begin, its stage says so.</summary>
    void Expect(StoreRepair repair);
}
