using System.Diagnostics;
using KvStore.Api;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;
using Microsoft.AspNetCore.Builder;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// The composition root: creates the node with its files, threads, network and store, and then the listeners. This type
/// mainly defines the order of starting and stopping.
/// </summary>
internal sealed class KvServer : IAsyncDisposable
{
    private const string PeerUrls = "listen-peer-urls";

    /// <summary>
    /// A removed member keeps running this long, so that a client that removed it through this member gets the answer.
    /// </summary>
    private static readonly TimeSpan RemovedGrace = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a removed leader waits until the other members know about the removal. They keep their connections to
    /// it as long.
    /// </summary>
    private static readonly TimeSpan LeavingMax = TimeSpan.FromMinutes(1);

    /// <summary>
    /// A restarted member opens its client ports after so many election timeouts without a leader. An election takes up
    /// to two.
    /// </summary>
    private const int StrandedTimeouts = 3;

    private static readonly TimeSpan LeavingPoll = TimeSpan.FromMilliseconds(100);

    private readonly ServerOptions _options;
    private readonly ILogger _logger;
    private IDisposable? _tracing;
    private readonly TaskCompletionSource<int> _ending;
    private readonly TaskCompletionSource _noMember = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping = new();
    private readonly MonotonicClock _clock = new(TimeProvider.System);
    private readonly MetricsExposition _metrics;
    private readonly ThreadLaneFactory _lanes;
    private readonly PendingCalls _calls;
    private readonly ApiOptions _apiOptions;
    private readonly AuthSetup _auth;
    private readonly ListenSockets _sockets;
    private readonly DescriptorBudget _descriptors;
    private readonly MemberMemory _memory;
    private readonly QuorumLog _quorum;
    private readonly StallLog _stalls;
    private readonly CatchUpLog _catchUps;
    private readonly StartProbes _probes;
    private readonly TaskCompletionSource<StoreRepair> _repair = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );
    private Takeover? _takeover;
    private AuditLog? _audit;
    private MemberArchive? _archive;
    private KvNode? _node;
    private HistoryGate? _gate;
    private CorruptLeader? _corruptLeader;
    private PeerNetwork? _network;
    private EtcdServices? _services;
    private SpaceRelease? _space;
    private ThreadPoolGuard? _reserve;
    private TickPump? _ticks;
    private ITimer? _expiryChecks;
    private WebApplication? _peerListener;
    private ClientListeners? _clientListeners;
    private Task _serving = Task.CompletedTask;
    private volatile bool _wasToldRemoved;

    private KvServer(ServerOptions options, ILogger logger, TaskCompletionSource<int> ending)
    {
        _options = options;
        _logger = logger;
        _ending = ending;
        _sockets = new ListenSockets(options.SharesPorts, new AnyAddress(options.ListensOnIpv4Only, logger));
        _descriptors = DescriptorBudget.Of(logger);
        _probes = new StartProbes(options, _sockets, _descriptors, logger);
        _metrics = new MetricsExposition(
            options,
            new SlowRequests(options.SlowApplyWarning, options.SlowCallWarning, TimeProvider.System, logger),
            _descriptors.Clients
        );
        var refusals = ServiceLog.Refusals(logger, TimeProvider.System);
        _metrics.Memory = _memory = new MemberMemory(options.Memory, refusals, logger);
        _lanes = new ThreadLaneFactory((lane, exception) => MemberProcess.Crash(logger, lane, exception));
        _apiOptions = options.Memory.Limit(
            new ApiOptions
            {
                Time = TimeProvider.System,
                EtcdVersion = HelpText.ApiVersion,
                Release = HelpText.Release,
                RequestBytesMax = options.RequestBytesMax,
                TxnOpsMax = options.TxnOperationsMax,
                QuotaBytes = options.QuotaBytes,
                Top = options.Top,
                Placement = options is { LeaderPriority: LeaderPriority.Default, Zone: "" }
                    ? null
                    : new() { LeaderPriority = (uint)options.LeaderPriority, Zone = options.Zone },
                Events = ServiceLog.Events(logger, TimeProvider.System),
                Refusals = refusals,
                TickInterval = options.HeartbeatInterval,
                ElectionTicks = NodeSetup.ElectionTicks(options),
                SweepInterval = Timeout.InfiniteTimeSpan,
            },
            _memory.Entries
        );
        _calls = new PendingCalls(_apiOptions);
        _auth = new AuthSetup(options, logger, TimeProvider.System);
        _stalls = new StallLog(logger);
        _catchUps = new CatchUpLog(logger);
        _quorum = new QuorumLog(logger, options.ElectionTimeout, member => _network!.ConnectedFor(member));
    }

    /// <summary>
    /// Completes if the member has fetched a store that is to replace its own. It must be stopped for that.
    /// </summary>
    public Task<StoreRepair> Repair => _repair.Task;

    private RocksStoreOptions Store =>
        _options.Memory.Store(_memory.Cache) with
        {
            OpenFilesMax = _descriptors.StoreFiles,
        };

    public static async Task<KvServer> StartAsync(
        ServerOptions options,
        ILogger logger,
        TaskCompletionSource<int> ending,
        bool wasRepaired,
        CancellationToken stop
    )
    {
        var server = new KvServer(options, logger, ending);
        try
        {
            await server.StartAsync(wasRepaired, stop);
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// The order is: transfer the leadership, end streams and long calls, close the listeners, stop the lanes, close
    /// the files.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        var started = Stopwatch.GetTimestamp();
        if (_node is { } node && _services is not null)
            await HandOverAsync(node);
        _calls.EndProlonged();
        await _stopping.CancelAsync();
        await _serving;
        await _probes.DisposeAsync();
        if (_clientListeners is not null)
            await _clientListeners.DisposeAsync();
        if (_peerListener is not null)
        {
            await _peerListener.StopAsync();
            await _peerListener.DisposeAsync();
        }

        _sockets.Dispose();
        _ticks?.Dispose();
        if (_expiryChecks is not null)
            await _expiryChecks.DisposeAsync();
        if (_network is not null)
            await _network.DisposeAsync();
        _lanes.Dispose();
        _archive?.Dispose();
        _audit?.Dispose();
        _node?.Dispose();
        _takeover?.Dispose();
        _space?.Dispose();
        _services?.Dispose();
        _calls.Dispose();
        _auth.Dispose();
        _tracing?.Dispose();
        _stopping.Dispose();
        _reserve?.Dispose();
        if (_node is null)
            return;
        _logger.Info("closed the member", ("took", Stopwatch.GetElapsedTime(started)));
        // Scripts made for etcd wait for this line.
        _logger.Info("closed etcd server", ("name", _options.Name), ("data-dir", _options.DataDirectory));
    }

    private async Task StartAsync(bool wasRepaired, CancellationToken stop)
    {
        _logger.Info(
            "starting",
            ("name", _options.Name),
            ("data-dir", _options.DataDirectory),
            ("rocksdb", RocksLibrary.LoadedName),
            ("initial-cluster", string.Join(',', _options.InitialCluster.Select(entry => entry.Key)))
        );
        if (_options.LocksMemory && ResidentMemory.TryLock() is { } refusal)
            _logger.Warn(
                $"--memory-mlock: cannot lock the memory: {refusal}; raise the limit of locked memory (ulimit -l, or LimitMEMLOCK in systemd)"
            );
        _takeover = Takeover.Begin(_options, _logger);
        BindListeners();
        _tracing = Tracing.Start(_options.Tracing);
        PrepareDirectory("data-dir", _options.DataDirectory);
        // A restore moves the data directory into place. A loss of power must not bring back the old one.
        if (!_options.UnsafeNoSync)
            FileNames.Sync(Path.TrimEndingDirectorySeparator(_options.DataDirectory));
        SelfSignedCertificates.Prepare(_options, _logger, TimeProvider.System);
        _metrics.Certificates = new CertificateExpiry(TlsSetup.Check(_options, _logger), _logger, TimeProvider.System);
        _expiryChecks = _metrics.Certificates.StartLogging();
        PrepareLogDirectory();
        _metrics.Audit = _audit = _options.Audit is { } audit
            ? new AuditLog(audit, _options.Name, _options.Memory, _logger)
            : null;
        _metrics.Archive = _archive = MemberArchive.Of(_options, _logger);
        var trace = new TraceMetrics(new TraceLog(_logger), TimeProvider.System)
        {
            OnApplied = _metrics.Slow.OnApplied,
            Stages = _calls.Stages,
        };
        _metrics.Trace = trace;
        _metrics.OnSlowSync = took => _logger.Warn("slow fdatasync", ("took", took));
        if (_options.QuotaBytes < 0)
            _logger.Info("disabled backend quota", ("quota-size-bytes", _options.QuotaBytes));
        if (_takeover is not null)
            await ConvertAsync(_takeover, stop);
        var latePeers = new LatePeerNetwork();
        _node = await NodeSetup.StartAsync(
            _options,
            Store,
            _memory.Entries,
            _logger,
            latePeers,
            _lanes,
            _calls,
            _auth.Assignments,
            trace,
            _audit?.Trail,
            _archive?.Feed,
            _metrics,
            OnReadFailed,
            _clock,
            _takeover,
            stop
        );
        var self = _node.Status.Self;
        _space = SpaceRelease.Start(NodeSetup.FileDirectories(_options), _descriptors.HeldFiles);
        _logger.Info(
            "opened the member",
            ("member-id", self.ToString()),
            ("cluster-id", _node.Status.Cluster.ToString())
        );

        _gate = NodeSetup.OpenGate(_options, _node, _takeover, _logger);
        _archive?.Start(_node, _options.DataDirectory);
        if (_archive is null)
            MemberArchive.RemoveQueue(_options);
        var peerOptions = _options.Memory.Limit(PeerOptions(_options, _node.Status.Cluster, _node.Status.Self));
        _network = new PeerNetwork(peerOptions with { Gate = _gate, Stopping = _stopping.Token }, PeerObservers());
        _metrics.Network = _network;
        latePeers.Attach(_network);
        var peers = new ServerPeerCalls(_network);
        var api = _apiOptions with { Audit = _audit?.Trail, ArchiveStatus = _archive is null ? null : _archive.Status };
        _services = new EtcdServices(
            _node,
            _calls,
            new RequestIds(self, Entropy.NextSeed()),
            peers,
            api,
            _auth.Security
        );
        NonVoterSetup.Attach(_services.NonVoter, _options, _logger);
        _corruptLeader = new CorruptLeader(_node, _services.Calls);
        ServerPeerCalls.Handle(_network, _services.PeerCalls);
        ClusterInquiry.Handle(_network, () => _node.Status);
        _services.Comparison.Answers.IsCopy = () =>
            TakeoverFiles.IsCopy(new OsFileSystem(), NodeSetup.AsGiven(_options));
        var comparison = new TakeoverComparison(_node, _services.Comparison, _network, _logger);
        comparison.AnswerPeers();
        var isUncompared = TakeoverFiles.IsUncompared(new OsFileSystem(), NodeSetup.AsGiven(_options));

        _network.RefuseStreamsOf(IsDismissed);
        await ListenForPeersAsync(_network);
        _network.Start(_node);
        _reserve = ThreadPoolGuard.Start();
        _ticks = new TickPump(_clock, _options.HeartbeatInterval, Tick);
        _clientListeners = new ClientListeners(
            _options,
            _logger,
            _sockets,
            _descriptors,
            _memory,
            _services,
            _node,
            _gate,
            _audit?.Trail,
            _metrics,
            _stopping.Token
        );
        await _clientListeners.ShowMetricsAsync(_probes);
        var maintenance = new PeriodicMaintenance(_node, _services, _apiOptions, _options.Maintenance, _logger);
        // The initial check would stop a member that the comparison is about to repair.
        if (!isUncompared)
            await maintenance.CheckAsync(stop);
        maintenance.Start(_stopping.Token);
        _auth.Start(_stopping.Token);
        _ = new MemoryTrimmer(_descriptors.Clients, _memory, _logger).RunAsync(_stopping.Token);
        _serving = ServeWhenReadyAsync(_node, _services, _clientListeners);
        _ = WatchForTheEndAsync(_node);
        if (isUncompared)
            _ = CompareAsync(comparison, wasRepaired, _stopping.Token);
    }

    private async Task CompareAsync(TakeoverComparison comparison, bool wasRepaired, CancellationToken stopping)
    {
        try
        {
            await _serving;
            stopping.ThrowIfCancellationRequested();
            var (isSound, repair) = await comparison.RunAsync(wasRepaired, stopping);
            if (isSound)
                TakeoverFiles.MarkCompared(
                    new OsFileSystem(waitsForDisk: !_options.UnsafeNoSync),
                    NodeSetup.AsGiven(_options)
                );
            Takeover.RecommendFinish(_options, _logger);
            if (repair is not null)
                _repair.SetResult(repair);
        }
        catch (Exception failed)
        {
            if (!stopping.IsCancellationRequested)
                _logger.Fail(
                    failed,
                    "the comparison after the takeover stopped after an error; restart the member to resume it"
                );
        }
    }

    private async Task ConvertAsync(Takeover takeover, CancellationToken stop)
    {
        await _probes.StartAsync();
        var stores = new RocksOrderedStoreProvider(Store);
        await _probes.DuringAsync(takeover.ConvertAsync(stores, stop));
        _ = takeover.ReleaseRemovedFilesAsync(_stopping.Token);
    }

    /// <summary>
    /// Stops the process, because the store cannot be read. Not during the start, which fails by itself, and not for a
    /// lack of file descriptors, which fails only this read.
    /// </summary>
    private void OnReadFailed(StorageException failed)
    {
        if (_node is not null && failed.Failure != StorageFailure.TooManyFiles)
            MemberProcess.Crash(_logger, "read", failed);
    }

    private void BindListeners()
    {
        foreach (var (flag, urls) in ListenersOf(_options))
            _sockets.Bind(flag, urls);
    }

    internal static (string Flag, IReadOnlyList<ServerUrl> Urls)[] ListenersOf(ServerOptions options) =>
        [
            (PeerUrls, options.ListenPeer),
            (ClientListeners.ClientUrls, options.ListenClient),
            (ClientListeners.HttpUrls, options.ListenClientHttp),
            (ClientListeners.MetricsUrls, options.ListenMetrics),
        ];

    /// <summary>
    /// Gives the directory of --wal-dir the permissions of the data directory, and syncs its entry to disk.
    /// </summary>
    private void PrepareLogDirectory()
    {
        if (_options.WalDirectory is not { } directory)
            return;
        var path = Path.GetFullPath(directory);
        PrepareDirectory("wal-dir", path);
        if (!_options.UnsafeNoSync)
            FileNames.Sync(Path.TrimEndingDirectorySeparator(path));
    }

    private void PrepareDirectory(string flag, string path)
    {
        if (OsFileSystem.PrepareDataDirectory(path) is not DirectoryAccess.Private and var access)
            _logger.Warn(
                access == DirectoryAccess.Open ? DirectoryWarnings.Open : DirectoryWarnings.Closed,
                (flag, path)
            );
    }

    internal static PeerTransportOptions PeerOptions(ServerOptions options, ClusterId cluster, MemberId self) =>
        new()
        {
            Cluster = cluster,
            Self = self,
            SelfUrls = options.AdvertisePeer,
            LocalAddress = options.Gates.IsEnabled("SetMemberLocalAddr")
                ? OwnPeerAddress.Of(options.AdvertisePeer)
                : null,
            Priority = options.LeaderPriority,
            Seed = Entropy.NextSeed(),
            Tls = TlsSetup.ForPeers(options),
        };

    private PeerEvents PeerObservers()
    {
        string NameOf(MemberId peer) =>
            _node!
                .Status.Members.Where(member => member.Id == peer)
                .Select(static member =>
                    $"{(member.IsStarted ? member.Name : member.Id.ToString())}={string.Join(',', member.PeerUrls)}"
                )
                .FirstOrDefault(peer.ToString());
        var events = PeerLog.Events(_logger, _metrics.Peers, NameOf, () => _wasToldRemoved = true);
        return events with
        {
            OnRoundTrip = events.OnRoundTrip + ((peer, _) => _quorum.OnProbeAnswered(peer, _clock.Now)),
            OnConnected = events.OnConnected + ((peer, _) => _gate!.OnAnswer(peer, GrpcStatus.OK)),
            OnRefusedByPeer = events.OnRefusedByPeer + _gate!.OnAnswer,
        };
    }

    /// <summary>
    /// A removed leader is heard while it leads (RAFT-16). The messages of any other removed member are ignored.
    /// </summary>
    private bool IsDismissed(MemberId member) =>
        _node!.Status is var status && member != status.Leader && status.RemovedMembers.Contains(member);

    private async Task ListenForPeersAsync(PeerNetwork network)
    {
        var table = new GrpcServiceTable();
        network.Register(table);
        var middleware = network.MiddlewareOptions(
            new GrpcMiddlewareOptions { Stopping = _stopping.Token, OnUnhandledException = LogUnhandled }
        );
        _peerListener = await Listeners.StartAsync(
            _sockets,
            _options.ListenPeer,
            PeerUrls,
            new GrpcKestrelOptions(),
            _ => TlsSetup.ForListener(_options, _options.PeerTls, "peer", _logger),
            _logger,
            pipeline => pipeline.UseGrpc(table, middleware).Run(http => network.ReceiveAsync(http, _stopping.Token)),
            _descriptors.Peers,
            isForPeers: true
        );
    }

    /// <summary>
    /// Opens the client ports when the member is up to date. Earlier, it could only give old answers or the error "no
    /// leader", which ends some watches. While the ports are closed, clients use another member. A member that has data
    /// and finds no leader opens them anyway, for disaster recovery.
    /// </summary>
    private async Task ServeWhenReadyAsync(KvNode node, EtcdServices services, ClientListeners listeners)
    {
        try
        {
            var readiness = new Readiness(
                () => node.Status,
                () => services.Calls.AskAsync(call: null, NodeRequest.ReadIndex)
            );
            var ready = readiness.WaitAsync(_stopping.Token);
            // A restored member normally waits for the others to start. So does one that was just converted, while etcd
            // serves the clients.
            bool MayBeStranded() =>
                _takeover is null
                && (node.Opened.HasHadLeader || (node.Opened.RestoredAt != Revision.Zero && _gate!.IsOutvoted));
            await readiness.UntilReadyOrStrandedAsync(
                ready,
                MayBeStranded,
                StrandedTimeouts * _options.ElectionTimeout,
                TimeProvider.System
            );
            var isStranded = !ready.IsCompleted;
            if (isStranded)
                ForeignDirectory.Refuse(node.Status, _options.Name, _options.AdvertisePeer);
            await listeners.LetClientsInAsync();
            if (isStranded)
                _logger.Warn("found no leader; opened the client ports for status, snapshots and serializable reads");
            await ready;
        }
        catch (OperationCanceledException)
        {
            return;
        }
        catch (Exception exception)
        {
            // MemberProcess logs the exception.
            _ending.TrySetException(exception);
            return;
        }

        SayReady();
    }

    private void SayReady()
    {
        foreach (var endpoint in _options.ListenClient.Concat(_options.ListenClientHttp))
        {
            _logger.Info("ready to serve client requests", ("address", endpoint.Url));
            if (endpoint.IsTls)
                _logger.Info("serving client traffic securely", ("traffic", "grpc+http"), ("address", endpoint.Url));
            else
                _logger.Info(
                    "serving client traffic insecurely; this is strongly discouraged!",
                    ("traffic", "grpc+http"),
                    ("address", endpoint.Url)
                );
        }

        SystemdNotification.Ready();
    }

    /// <summary>
    /// All periodic work shares one timer, because each further timer would wake two threads of an idle member.
    /// </summary>
    private void Tick(Instant now)
    {
        // This must be first: peers answer a heartbeat at once, and those answers must not count as waiting work.
        _reserve!.OnTick();
        _calls.Expire();
        _node!.Tick(now);
        _quorum.OnTick(now, _node.Status);
        _stalls.OnTick(now, _node.Stall);
        _catchUps.OnTick(now, _node.Status.CatchUpReports);
        _corruptLeader!.OnTick();
        _memory.OnTick(now, _services!, _network!, _node.Status);
        // As a group, because the thread of a single command may have to wait for the disk.
        if (_gate!.OnTick(now) is { } command)
            _node.TryPropose([new Proposal(RequestId.None, command)]);
        _archive?.Feed.ClusterHistory = _gate.History;
        if (
            _wasToldRemoved
            || _gate.OwnFault is not null
            || _node.Status is { IsRemoved: true } or { Quarantine: not null }
        )
            _noMember.TrySetResult();
    }

    /// <summary>
    /// Stops the process when the member was removed, or when its log does not match the cluster's (R10).
    /// </summary>
    private async Task WatchForTheEndAsync(KvNode node)
    {
        try
        {
            await _noMember.Task.WaitAsync(_stopping.Token);
            if (_gate!.OwnFault is { } fault)
            {
                // MemberProcess logs it.
                _ending.TrySetException(new StartException(fault));
                return;
            }

            if (node.Status.Quarantine is null)
            {
                await WhileOthersNeedItAsync(node);
                // The exit code is 0, because a restart would not help.
                _logger.Warn(
                    "the member has been permanently removed from the cluster; you can delete its data directory",
                    ("data-dir", _options.DataDirectory)
                );
                await Task.Delay(RemovedGrace, _stopping.Token);
                _ending.TrySetResult(0);
                return;
            }
        }
        catch (OperationCanceledException)
        {
            return;
        }

        _logger.Fail(
            null,
            "this member's log does not match the cluster's, so it is stopping; " + Remedies.Rejoin,
            ("reason", node.Status.Quarantine),
            ("data-dir", _options.DataDirectory)
        );
        _ending.TrySetResult(1);
    }

    /// <summary>
    /// A removed leader keeps running until the other members know about the removal (RAFT-16). Without it, they might
    /// not have a majority.
    /// </summary>
    private async Task WhileOthersNeedItAsync(KvNode node)
    {
        using var poll = new PeriodicTimer(LeavingPoll);
        var since = Stopwatch.GetTimestamp();
        while (node.Status.IsLeaving && Stopwatch.GetElapsedTime(since) < LeavingMax)
            await poll.WaitForNextTickAsync(_stopping.Token);
    }

    private async Task HandOverAsync(KvNode node)
    {
        var id = new RequestIds(node.Status.Self, Entropy.NextSeed()).Next();
        var handedOver = _calls.Begin(id).AsTask();
        if (!node.TryAsk(id, NodeRequest.Stop))
            return;
        var limit = Task.Delay(TimeSpan.FromSeconds(1.5));
        if (await Task.WhenAny(handedOver, limit) == limit)
            _logger.Warn("could not transfer the leadership in time");
    }

    private void LogUnhandled(GrpcCall call, Exception exception) =>
        _logger.Fail(exception, "a call failed unexpectedly", ("method", call.Method.Path));
}
