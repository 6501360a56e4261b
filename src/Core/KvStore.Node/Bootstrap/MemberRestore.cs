using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>The restored state with which a member starts.</summary>
/// <remarks>
/// No file changes until <see cref="MemberInspection"/> has accepted the log and the store. If the store is ahead of
/// the whole log, the log then starts after the store's last entry.
/// </remarks>
internal sealed record MemberRestore
{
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

    /// <inheritdoc cref="WalRecovery.LostEnd"/>
    public required string? LostEnd { get; init; }

    /// <inheritdoc cref="WalRecovery.EndsAtDamage"/>
    public required bool EndsAtDamage { get; init; }

    /// <inheritdoc cref="WalRecovery.SkippedDamage"/>
    public required StorageException? SkippedDamage { get; init; }

    public bool WasForced => Former is { HadOthers: true };

    public static MemberRestore Open(
        StartPlatform platform,
        NodeOptions options,
        BootstrapPlan plan,
        Func<OpenStore, Applier> makeApplier
    )
    {
        MemberDirectories.Make(platform.Files, options);
        var isNew = !MemberData.HasLog(platform.Files, platform.Stores, options);
        // Read the log in parallel to the store, which takes longer.
        var awaitLog = BeginLog(platform, options, plan, isNew);
        IOrderedStore? ordered = null;
        try
        {
            var index = new MemberInspection(platform.Files, platform.Stores, options, awaitLog).RunAsStart();
            var opened = awaitLog();
            var (log, recovered) = opened;
            var catalog = BeginWriting(platform, options, log);
            var damage = new StoreDamage(platform.Stores, catalog.Current);
            ordered = damage.Watch(() => platform.Stores.Open(catalog.Current));
            // Sync the directory, in case the store is new (D5): the log will be truncated on the assumption that the
            // store is durable.
            platform.Files.SyncDirectory(options.StoreDirectory);
            var mvcc = damage.Watch(() =>
                MvccStore.Open(ordered, index ?? new LoadedIndex(ordered), options.Mvcc, platform.Trace)
            );
            var store = new OpenStore(catalog.Current, ordered, mvcc);
            var applier = damage.Watch(() => makeApplier(store));
            var starting = new StartingApplier(store, applier, platform.Changes)
            {
                FirstSkipped = platform.FirstSkipped,
            };
            var isBeforeMark = applier.State.Index < log.Mark;
            ApplyUnloaded(opened, starting, damage, options);
            // Drop the log's entries if they do not follow on from the store's last entry.
            if (!opened.Reaches(applier.State.Index, applier.State.Term))
                recovered = recovered with { Entries = [] };
            // Flush the store if it was behind the flushed index recorded in the log, as after its replacement by an
            // older store. It has just replayed entries that the log may remove at any time (N-1).
            if (isBeforeMark)
                ordered.Flush();
            ForcedCluster.Former? former = null;
            // A joining member that died before its first entry has a blank log, too, but with another ID.
            var isFounder =
                plan.IsFounder && (plan.Cluster, plan.Self) == (recovered.Identity.Cluster, recovered.Identity.Member);
            if (opened.IsBlank && applier.State.Index == LogIndex.Zero && isFounder)
                recovered = FoundingLog.Write(log, recovered, plan.Members);
            else if (options.ForcesNewCluster)
                former = ForcedCluster.Begin(recovered, starting, ordered, catalog, options);
            var raft = Join(new OpenedLog(log, recovered), applier, catalog, options);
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
                LostEnd = recovered.LostEnd,
                EndsAtDamage = recovered.EndsAtDamage,
                SkippedDamage = recovered.SkippedDamage,
            };
        }
        catch
        {
            ordered?.Dispose();
            // If reading the log fails too, its exception is thrown instead.
            awaitLog().Log.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Locks the log at once, which keeps other processes away from all of the member's data (D12), and starts reading
    /// it in parallel. Call the result to wait for the log.
    /// </summary>
    private static Func<OpenedLog> BeginLog(StartPlatform platform, NodeOptions options, BootstrapPlan plan, bool isNew)
    {
        // An existing log contains its own identity. The plan's identity is only for a member without a log.
        var identity = isNew && !plan.IsRestart ? new WalIdentity(plan.Cluster, plan.Self) : null;
        var held = WriteAheadLog.Hold(platform.Files, options.WalDirectory);
        var reading = options with { Wal = options.Wal with { Identity = identity } };
        OpenedLog? opened = null;
        var wait = platform.Beside("open log", () =>
            opened = OpenedLog.Read(platform.Files, reading, platform.Trace, held)
        );
        return () =>
        {
            wait();
            return opened!;
        };
    }

    /// <summary>Creates or repairs the log's files, and opens the catalog.</summary>
    private static StoreCatalog BeginWriting(StartPlatform platform, NodeOptions options, WriteAheadLog log)
    {
        // The log must exist before the catalog does (see MemberData).
        var hasCatalog = platform.Files.Exists(StoreCatalog.FileOf(options.StoreDirectory));
        if (!hasCatalog)
            log.BeginWriting();
        var catalog = StoreCatalog.Open(platform.Files, platform.Stores, options.StoreDirectory);
        catalog.Trace = platform.Trace;
        // Remove old stores now, because they may fill the disk and the log needs space.
        catalog.RemoveLeftBehind();
        if (hasCatalog)
            log.BeginWriting();
        return catalog;
    }

    /// <summary>
    /// Applies the entries that the store lacks and that did not fit into memory. They are committed, and stay in the
    /// log on disk.
    /// </summary>
    private static void ApplyUnloaded(
        OpenedLog opened,
        StartingApplier starting,
        StoreDamage damage,
        NodeOptions options
    )
    {
        var applier = starting.Applier;
        var last = opened.Recovered.Start.Index;
        var entries = new List<LogEntry>();
        while (applier.State.Index < last)
        {
            entries.Clear();
            opened.Log.ReadSome(applier.State.Index.Next, last, MemberInspection.ReadBytes, entries);
            damage.Watch(() =>
            {
                foreach (var entry in entries)
                    starting.Apply(MembershipCodec.OrNothing(entry));
                if (applier.BatchBytes >= options.ApplyBatchBytesMax || applier.State.Index == last)
                    starting.Commit();
            });
        }
    }

    private static RaftState Join(OpenedLog opened, Applier applier, StoreCatalog catalog, NodeOptions options)
    {
        var (log, recovered) = opened;
        var applied = applier.State.Index;
        var term = applier.State.Term;
        var membership = MembershipCodec.MembershipOf(applier.Cluster.Members);
        var state = recovered.HardState;
        if (opened.Reaches(applied, term))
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

        Check.That(
            catalog.LogBegins == (applied, term) || options.ForcesNewCluster,
            "only an adopted or forced store is ahead of the log"
        );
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
)
{
    /// <summary>The commands from this entry on are left out. Only the recovery of a damaged store sets it.</summary>
    public LogIndex? FirstSkipped { get; init; }
}
