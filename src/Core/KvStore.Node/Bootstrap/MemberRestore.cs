using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>The restored state with which a member starts.</summary>
/// <remarks>
/// <para>The store knows the last entry that it contains; the log has the later entries. The store may be behind the
/// log (the entries are applied again) or ahead of the recorded commit index (it was flushed first, R11). After a crash
/// between adopting a snapshot and marking it in the log, the store is ahead of the whole log: the log then starts
/// after the store's last entry. The catalog records this case. In any other case, a store ahead of the log means that
/// entries of the log are lost, because an entry is applied only when it is on disk (RAFT-6).</para>
/// <para>If the store ends before the <i>start</i> of the log, the entries between them are lost and cannot be repaired
/// (N-1).</para>
/// </remarks>
internal sealed record MemberRestore
{
    /// <summary>
    /// Entries are read from disk in pieces of this size, so that the garbage collector frees them while they are
    /// young.
    /// </summary>
    private const int ReadBytes = 256 << 10;

    public required WalIdentity Identity { get; init; }

    public required WriteAheadLog Log { get; init; }

    public required StoreCatalog Catalog { get; init; }

    public required OpenStore Store { get; init; }

    public required Applier Applier { get; init; }

    public required RaftState Raft { get; init; }

    /// <summary>True if there was no log before this start.</summary>
    public required bool IsNew { get; init; }

    /// <summary>
    /// The cluster as it was before --force-new-cluster; null unless this start has forced a new one.
    /// </summary>
    public required ForcedCluster.Former? Former { get; init; }

    public bool WasForced => Former is { HadOthers: true };

    public static MemberRestore Open(
        StartPlatform platform,
        NodeOptions options,
        BootstrapPlan plan,
        Func<OpenStore, Applier> makeApplier
    )
    {
        MakeDirectories(platform.Files, options);
        // Open the log in parallel to the store, which takes longer. They depend on each other only after both are
        // read.
        var isNew = !MemberData.HasLog(platform.Files, platform.Stores, options);
        var openedLog = BeginLog(platform, options, plan, isNew);
        IOrderedStore? ordered = null;
        try
        {
            // If there is no store yet, wait for the log: it must exist before the catalog (see MemberData), and must
            // not have entries.
            if (!platform.Files.Exists(StoreCatalog.FileOf(options.StoreDirectory)))
                openedLog();
            var catalog = StoreCatalog.Open(platform.Files, platform.Stores, options.StoreDirectory);
            catalog.Trace = platform.Trace;
            // Remove old stores now, because they may fill the disk and the log needs space.
            catalog.RemoveLeftBehind();
            if (catalog.WasEmpty && !IsBlank(openedLog().Recovered))
            {
                throw new StorageException(
                    StorageFailure.NotFound,
                    $"{options.StoreDirectory}: the log has entries, but the store is missing; "
                        + "put the store back (is its disk mounted?), or "
                        + Remedies.Rejoin
                );
            }

            ordered = platform.Stores.Open(catalog.Current);
            // Sync the directory, in case the store is new (D5): the log will be truncated on the assumption that the
            // store is durable.
            platform.Files.SyncDirectory(options.StoreDirectory);
            var store = new OpenStore(catalog.Current, ordered, MvccStore.Open(ordered, options.Mvcc, platform.Trace));
            var applier = makeApplier(store);
            var (log, recovered) = openedLog();
            var starting = new StartingApplier(store, applier, platform.Changes);
            var isBeforeMark = applier.State.Index < log.Mark;
            ApplyUnloaded(log, recovered, starting, options);
            recovered = OfStore(recovered, applier.State, log);
            // Flush the store if it was behind the flushed index recorded in the log, as after its replacement by an
            // older store. It has just replayed entries that the log may remove at any time (N-1).
            if (isBeforeMark)
                ordered.Flush();
            ForcedCluster.Former? former = null;
            // A joining member that died before its first entry has a blank log, too, but with another ID.
            var isFounder =
                plan.IsFounder && (plan.Cluster, plan.Self) == (recovered.Identity.Cluster, recovered.Identity.Member);
            if (IsBlank(recovered) && applier.State.Index == LogIndex.Zero && isFounder)
                recovered = FoundingLog.Write(log, recovered, plan.Members);
            else if (options.ForcesNewCluster)
                former = ForcedCluster.Begin(recovered, starting, ordered, catalog, options);
            var raft = Join(log, recovered, applier, catalog, options);
            catalog.LogHasBegun();
            catalog.RemoveLeftBehind();
            return new MemberRestore
            {
                Identity = recovered.Identity,
                Log = log,
                Catalog = catalog,
                Store = store,
                Applier = applier,
                Raft = raft,
                IsNew = isNew,
                Former = former,
            };
        }
        catch
        {
            ordered?.Dispose();
            // If opening the log fails too, its exception is thrown instead.
            openedLog().Log.Dispose();
            throw;
        }
    }

    internal static void MakeDirectories(IFileSystem files, NodeOptions options)
    {
        files.CreateDirectory(options.MemberDirectory);
        files.CreateDirectory(options.WalDirectory);
        files.CreateDirectory(options.StoreDirectory);
        files.SyncDirectory(options.MemberDirectory);
        files.SyncDirectory(options.DataDirectory);
        // Sync the parent directories only if the store's catalog file is missing. That file is written after this
        // sync, so its existence proves that they were synced.
        if (!files.Exists(StoreCatalog.FileOf(options.StoreDirectory)))
            SyncNamesAbove(files, options.DataDirectory, options.WalDirectory);
    }

    /// <summary>
    /// Syncs all ancestors of the directories, so that their directory entries are as durable as the data in them (D5).
    /// The directories may have been created by this start of the member, or by an earlier start that failed.
    /// </summary>
    private static void SyncNamesAbove(IFileSystem files, params ReadOnlySpan<string> directories)
    {
        var synced = new HashSet<string>();
        foreach (var directory in directories)
        {
            for (var above = Above(directory); synced.Add(above); above = Above(above))
            {
                try
                {
                    files.SyncDirectory(above);
                }
                catch (StorageException refused)
                    when (refused.Failure is StorageFailure.PermissionDenied or StorageFailure.NotSupported)
                {
                    // Skip a directory of another user or of the system: this member created nothing in it.
                }
            }
        }
    }

    private static string Above(string path) =>
        path.LastIndexOf('/') switch
        {
            < 0 => ".",
            0 => "/",
            var slash => path[..slash],
        };

    /// <summary>
    /// Locks the log at once, which keeps other processes away from all of the member's data (D12), and starts opening
    /// it in parallel. Call the result to wait for the log.
    /// </summary>
    private static Func<(WriteAheadLog Log, WalRecovery Recovered)> BeginLog(
        StartPlatform platform,
        NodeOptions options,
        BootstrapPlan plan,
        bool isNew
    )
    {
        // An existing log contains its own identity. The plan's identity is only for a member without a log.
        var identity = isNew && !plan.IsRestart ? new WalIdentity(plan.Cluster, plan.Self) : null;
        var held = WriteAheadLog.Hold(platform.Files, options.WalDirectory);
        (WriteAheadLog, WalRecovery) opened = default;
        var wait = platform.Beside("open log", () =>
        {
            var log = WriteAheadLog.Open(
                platform.Files,
                options.WalDirectory,
                options.Wal with
                {
                    Identity = identity,
                },
                platform.Trace,
                out var recovered,
                held
            );
            opened = (log, WithoutTornFirstWrite(recovered));
        });
        return () =>
        {
            wait();
            return opened;
        };
    }

    /// <summary>
    /// Drops the entries of the founding term (term 1, before any election) if nothing is committed. They come from a
    /// torn first write: either of the entries that add the founding members (the same write commits those), or of a
    /// first append. No other member knows of them. If they stayed, this member could become the only voter of a
    /// membership that never existed. Every elected leader has a higher term.
    /// </summary>
    private static WalRecovery WithoutTornFirstWrite(WalRecovery recovered)
    {
        var isTorn =
            recovered.Start.Index == LogIndex.Zero
            && recovered.HardState.Term <= FoundingLog.Term
            && recovered.HardState.Commit == LogIndex.Zero;
        return isTorn ? recovered with { HardState = default, Entries = [] } : recovered;
    }

    private static bool IsBlank(WalRecovery recovered) =>
        recovered.Entries.Count == 0 && recovered.Start.Index == LogIndex.Zero && recovered.HardState == default;

    /// <summary>
    /// Applies the entries that the store lacks and that did not fit into memory. They are committed, and stay in the
    /// log on disk.
    /// </summary>
    private static void ApplyUnloaded(
        WriteAheadLog log,
        WalRecovery recovered,
        StartingApplier starting,
        NodeOptions options
    )
    {
        var applier = starting.Applier;
        var entries = new List<LogEntry>();
        var index = applier.State.Index;
        var term = applier.State.Term;
        if (index >= log.FirstIndex && index < recovered.Start.Index && log.TermAt(index) != term)
        {
            throw new StorageException(
                StorageFailure.Corrupt,
                $"the store ends at entry {index} of term {term}, but in the log that entry has term {log.TermAt(index)}: they do not belong together; "
                    + Remedies.Rejoin
            );
        }

        while (applier.State.Index.Next >= log.FirstIndex && applier.State.Index < recovered.Start.Index)
        {
            entries.Clear();
            log.ReadSome(applier.State.Index.Next, recovered.Start.Index, ReadBytes, entries);
            foreach (var entry in entries)
                starting.Apply(MembershipCodec.OrNothing(entry));
            if (applier.BatchBytes >= options.ApplyBatchBytesMax || applier.State.Index == recovered.Start.Index)
                starting.Commit();
        }
    }

    /// <summary>
    /// Drops the recovered log entries if they do not follow on from the last entry that the store has applied. Throws
    /// if there is a gap between the store's last entry and the log's start.
    /// </summary>
    private static WalRecovery OfStore(WalRecovery recovered, AppliedState store, WriteAheadLog log)
    {
        if (store.Index < recovered.Start.Index)
        {
            throw new StorageException(
                StorageFailure.Corrupt,
                $"the store ends at entry {store.Index}, but the log starts after {log.FirstIndex.Previous}: entries are missing; "
                    + Remedies.Rejoin
            );
        }

        return Reaches(recovered, store.Index, store.Term) ? recovered : recovered with { Entries = [] };
    }

    private static RaftState Join(
        WriteAheadLog log,
        WalRecovery recovered,
        Applier applier,
        StoreCatalog catalog,
        NodeOptions options
    )
    {
        var applied = applier.State.Index;
        var term = applier.State.Term;
        var membership = MembershipCodec.MembershipOf(applier.Cluster.Members);
        var state = recovered.HardState;
        if (Reaches(recovered, applied, term))
        {
            return new RaftState
            {
                HardState = state,
                Start = new SnapshotMetadata(recovered.Start.Index, recovered.Start.Term, membership),
                EarlierTerms = recovered.EarlierTerms,
                Entries = recovered.Entries,
                Applied = applied,
                Membership = membership,
            };
        }

        // With --force-new-cluster, the operator accepts lost entries.
        if (catalog.LogBegins != (applied, term) && !options.ForcesNewCluster)
        {
            throw new StorageException(
                StorageFailure.Corrupt,
                $"{options.WalDirectory}: the log ends at entry {log.LastIndex}, but the store in {options.StoreDirectory} has data up to entry {applied}: "
                    + "entries of the log are lost; "
                    + (applier.Cluster.Members.Members.Count == 1 ? Remedies.RecoverAlone : Remedies.Rejoin)
            );
        }

        // If the store's term is newer than the log's, this member has acknowledged nothing in that term, so it cannot
        // have voted in it.
        if (state.Term < term)
            state = new HardState(term, MemberId.None, applied);
        log.MarkSnapshot(applied, term);
        state = state with { Commit = applied };
        log.Append(state, []);
        log.Sync();
        return new RaftState
        {
            HardState = state,
            Start = new SnapshotMetadata(applied, term, membership),
            Entries = [],
            Applied = applied,
            Membership = membership,
        };
    }

    /// <summary>True if the log contains the store's last entry.</summary>
    private static bool Reaches(WalRecovery recovered, LogIndex applied, Term term)
    {
        if (applied == recovered.Start.Index)
            return applied == LogIndex.Zero || term == recovered.Start.Term;
        var offset = applied - recovered.Start.Index - 1;
        return offset < (ulong)recovered.Entries.Count && recovered.Entries[(int)offset].Term == term;
    }
}

/// <summary>
/// The parts of <see cref="NodePlatform"/> that are needed to open a member's data. Offline tools have only these.
/// </summary>
internal sealed record StartPlatform(
    IFileSystem Files,
    IOrderedStoreProvider Stores,
    ITraceSink Trace,
    Func<string, Action, Action> Beside,
    IChangeObserver? Changes
);
