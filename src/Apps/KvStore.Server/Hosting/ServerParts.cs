using KvStore.Api;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>The parts of a server that exist before its node does. <see cref="KvServer"/> disposes them.</summary>
internal sealed class ServerParts
{
    private readonly TaskCompletionSource<RestartCause> _interrupted = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );

    public ServerParts(ServerOptions options, ILogger logger)
    {
        Options = options;
        Logger = logger;
        Files = new PinnedFileSystem(new OsFileSystem(waitsForDisk: !options.UnsafeNoSync), Pins);
        Sockets = new ListenSockets(options.SharesPorts, new AnyAddress(options.ListensOnIpv4Only, logger));
        Descriptors = DescriptorBudget.Of(options.Memory, logger);
        Probes = new StartProbes(options, Sockets, Descriptors, logger);
        var refusals = new LoadRefusals(TimeProvider.System, logger);
        Memory = new MemberMemory(options.Memory, refusals, logger);
        Lanes = new ThreadLaneFactory(OnLaneFailed);
        Api = options.Memory.Limit(ApiOptionsOf(options, refusals, logger), Memory.Entries);
        Calls = new PendingCalls(Api);
        var slow = new SlowRequests(
            options.SlowApplyWarning,
            options.SlowCallWarning,
            refusals,
            TimeProvider.System,
            logger
        );
        Jobs = new JobSupervisor(logger, TimeProvider.System);
        Metrics = new MetricsExposition(options, slow, Descriptors.Clients) { Memory = Memory, Jobs = Jobs };
        Auth = new AuthSetup(options, logger, TimeProvider.System);
        WarmUp = new StoreWarmUp(options.Memory, logger);
    }

    public ServerOptions Options { get; }

    public ILogger Logger { get; }

    public MonotonicClock Clock { get; } = new(TimeProvider.System);

    /// <summary>The member's directories. They are pinned just before the node opens its data.</summary>
    public PinnedDirectories Pins { get; } = new();

    /// <summary>For the member's files other than its log. These syncs do not count in the log's metrics.</summary>
    public PinnedFileSystem Files { get; }

    public ListenSockets Sockets { get; }

    public DescriptorBudget Descriptors { get; }

    public StartProbes Probes { get; }

    public MetricsExposition Metrics { get; }

    public MemberMemory Memory { get; }

    public KnownDamage Damage { get; } = new();

    /// <summary>Use this only after a takeover has decided which directories the member has.</summary>
    public RepairRecord Repairs =>
        field ??= new RepairRecord(Files, NodeSetup.DirectoriesInUse(this), TimeProvider.System.GetUtcNow);

    /// <summary>Completes if the member must stop, although its process goes on.</summary>
    public Task<RestartCause> Interrupted => _interrupted.Task;

    /// <summary>The failure of the store that has interrupted the member, or null.</summary>
    public StorageException? LaneFailure =>
        Interrupted is { IsCompleted: true, Result: RestartCause.StoreFailed failed } ? failed.Failure : null;

    public ThreadLaneFactory Lanes { get; }

    public JobSupervisor Jobs { get; }

    public ApiOptions Api { get; }

    public PendingCalls Calls { get; }

    public AuthSetup Auth { get; }

    public StoreWarmUp WarmUp { get; }

    public RocksStoreOptions Store =>
        Options.Memory.Store(Memory.Cache) with
        {
            OpenFilesMax = Descriptors.StoreFiles,
            Pins = Pins,
            Layout = Options.StoreLayout,
            ListReadDisk = WarmUp.NoteDiskRead,
        };

    /// <summary>Only the first call counts. Any thread.</summary>
    public void Interrupt(RestartCause why) => _interrupted.TrySetResult(why);

    private void OnLaneFailed(string lane, Exception exception)
    {
        if (exception is StorageException { IsStoreDamage: true } failure)
            Interrupt(new RestartCause.StoreFailed(failure));
        else
            MemberProcess.Crash(Logger, lane, exception);
    }

    private static ApiOptions ApiOptionsOf(ServerOptions options, LoadRefusals refusals, ILogger logger) =>
        new()
        {
            Time = TimeProvider.System,
            EtcdVersion = HelpText.ApiVersion,
            Release = HelpText.Release,
            RequestBytesMax = options.RequestBytesMax,
            TxnOpsMax = options.TxnOperationsMax,
            QuotaBytes = options.QuotaBytes,
            AutoCompaction = new(options.Maintenance.RetainedTime, options.Maintenance.RetainedRevisions),
            WindowFloorBytes = options.WriteWindowFloorBytes,
            Top = options.Top,
            Placement = options is { LeaderPriority: LeaderPriority.Default, Zone: "" }
                ? null
                : new() { LeaderPriority = (uint)options.LeaderPriority, Zone = options.Zone },
            Machine = options.Machine,
            SharedSettings = SharedSettings.Of(options, Environment.GetEnvironmentVariables().Keys.Cast<string>()),
            Logger = logger,
            Refusals = refusals,
            TickInterval = options.HeartbeatInterval,
            ElectionTicks = NodeSetup.ElectionTicks(options),
            SweepInterval = Timeout.InfiniteTimeSpan,
        };
}
