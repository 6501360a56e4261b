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
/// Planned ──► Expected ──► Receiving ──► Received ──► Confirmed
///    └───────────┴────────────┴─────────────┴────────────┴────────► Failed
/// </code>
/// Any thread may read the stage, and let the fetch fail. Only the Background lane advances it. After a crash, the next
/// start removes the received store.
/// </remarks>
/// <param name="donor">The member that is asked for its store.</param>
/// <param name="cause">Decides what becomes of the old store.</param>
/// <param name="history">The ID of this member's history, or 0 if it knows none.</param>
public sealed class StoreFetch(MemberId donor, RepairCause cause, ulong history)
{
    /// <summary>
    /// The Background lane ends a transfer whose donor is silent, but not while that lane itself waits for the disk.
    /// Linux allows a drive 30 seconds for a command.
    /// </summary>
    private static readonly TimeSpan _stallMax = TimeSpan.FromMinutes(1);

    private Progress _progress = new(FetchStage.Planned);

    // Owned by the caller of GiveUpIfStalled.
    private Progress? _watched;
    private Instant _watchedSince;

    public MemberId Donor => donor;

    public RepairCause Cause => cause;

    public FetchStage Stage => Now.Stage;

    /// <summary>True until the store has arrived, or the fetch has failed.</summary>
    public bool IsUnderWay => Stage is FetchStage.Planned or FetchStage.Expected or FetchStage.Receiving;

    /// <summary>Why the fetch has failed; empty in all other stages.</summary>
    public string Problem => Now.Problem;

    /// <summary>The path of the received store; empty until it has arrived.</summary>
    internal string ReceivedPath => Now.ReceivedPath;

    private Progress Now => Volatile.Read(ref _progress);

    /// <summary>
    /// Ends the fetch, and keeps the first problem if it has failed already. Call this also if the donor's answer is
    /// lost: a store that arrives may be a leader's snapshot, which that member would not give for a repair.
    /// </summary>
    public void Fail(string problem)
    {
        for (var stage = Stage; stage != FetchStage.Failed; stage = Stage)
            TryAdvance(stage, now => now with { Stage = FetchStage.Failed, Problem = problem });
    }

    /// <summary>Ends a transfer that has made no progress for long. Call this often, from one thread.</summary>
    public void GiveUpIfStalled(Instant now)
    {
        var progress = Now;
        if (!ReferenceEquals(progress, _watched))
        {
            _watched = progress;
            _watchedSince = now;
        }

        if (IsUnderWay && now - _watchedSince >= _stallMax + progress.CopyTime)
            Fail("the transfer has stalled; check this member's disk");
    }

    /// <summary>
    /// Makes the received store the store of the stopped member. If the new store and the log do not fit together, the
    /// fetch fails instead, and nothing is changed.
    /// </summary>
    /// <param name="files">The member's disk.</param>
    /// <param name="stores">The member's stores.</param>
    /// <param name="options">The member's directories.</param>
    /// <param name="oldStore">The path of the replaced store, which stays on disk.</param>
    public bool TryInstall(IFileSystem files, IOrderedStoreProvider stores, NodeOptions options, out string oldStore)
    {
        Check.That(Stage == FetchStage.Confirmed, "only a complete store replaces the member's, and only on evidence");
        var path = ReceivedPath;
        var opened = OpenedLog.Read(files, options, NoTrace.Instance, WriteAheadLog.Hold(files, options.WalDirectory));
        using var log = opened.Log;
        (LogIndex Index, Term Term) last;
        using (var store = stores.Open(path))
            last = MetaRecords.ReadConsistent(store);
        var catalog = StoreCatalog.Open(files, stores, options.StoreDirectory);
        oldStore = catalog.Current;
        Check.That(path != oldStore, "the received store lies beside the member's");
        var isReplaced = oldStore != Now.OldPath;
        if (
            (isReplaced ? "a snapshot has replaced the store meanwhile" : MisfitOf(opened, catalog, last)) is { } misfit
        )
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

    /// <param name="oldPath">The store that is to be replaced.</param>
    /// <param name="copyTime">How long it may take to copy or to sync a store of that size.</param>
    internal bool TryExpect(string oldPath, TimeSpan copyTime) =>
        TryAdvance(FetchStage.Planned, _ => new Progress(FetchStage.Expected)
        {
            OldPath = oldPath,
            CopyTime = copyTime,
        });

    internal bool TryBeginReceiving() =>
        TryAdvance(FetchStage.Expected, static now => now with { Stage = FetchStage.Receiving });

    /// <summary>Call this for each part of the store that is written.</summary>
    internal void OnProgress() => TryAdvance(FetchStage.Receiving, static now => now with { Parts = now.Parts + 1 });

    /// <summary>
    /// True if a received store belongs to another founding or restore of the cluster. Indexes and terms cannot show
    /// that. A store has no history ID if 0.1.1 or 0.2.782 has applied that ID; the handshake alone then decides.
    /// </summary>
    internal bool IsOfOtherHistory(IOrderedStore received) =>
        history != 0 && StateTables.History(received) is not 0 and var other && other != history;

    /// <summary>False if the fetch has failed meanwhile.</summary>
    internal bool TryFinishReceiving(string path)
    {
        var next = RepairRules.NeedsLastReading(cause) ? FetchStage.Received : FetchStage.Confirmed;
        return TryAdvance(FetchStage.Receiving, now => now with { Stage = next, ReceivedPath = path });
    }

    /// <summary>Call this when a read of the old store has failed that began after the new store had arrived.</summary>
    internal void Confirm() => TryAdvance(FetchStage.Received, static now => now with { Stage = FetchStage.Confirmed });

    private bool TryAdvance(FetchStage from, Func<Progress, Progress> change)
    {
        var now = Now;
        if (now.Stage != from)
            return false;
        var next = change(now);
        Check.That(next.Stage >= from && from != FetchStage.Failed, "a fetch never goes back a stage");
        return ReferenceEquals(Interlocked.CompareExchange(ref _progress, next, now), now);
    }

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

    private sealed record Progress(FetchStage Stage)
    {
        public string OldPath { get; init; } = "";

        public TimeSpan CopyTime { get; init; }

        public long Parts { get; init; }

        public string ReceivedPath { get; init; } = "";

        public string Problem { get; init; } = "";
    }
}

public enum RepairCause
{
    /// <summary>The store cannot be read. It is kept within the bounds of <see cref="StoreCatalog.Damaged"/>.</summary>
    Damage = 0,

    /// <summary>After a takeover from etcd, the store differs from the majority's. It is never removed.</summary>
    Takeover,
}

public enum FetchStage
{
    /// <summary>The Background lane has not yet made room for the store.</summary>
    Planned = 0,

    /// <summary>The donor may be asked, and has not begun to send its store.</summary>
    Expected,
    Receiving,

    /// <summary>The new store is complete, and the old one is read a last time.</summary>
    Received,

    /// <summary>The new store may replace the old one.</summary>
    Confirmed,
    Failed,
}
