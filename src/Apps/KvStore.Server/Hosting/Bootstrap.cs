using System.Diagnostics;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Decides how a member starts, by etcd's rules. Without data, it creates a cluster with the other members of
/// --initial-cluster, or joins a cluster that has added it. A member with data reads its identity from its log.
/// With --initial-cluster-state=auto, <see cref="AutoStart"/> decides for a member without data.
/// In each state, <see cref="FenceRules"/> have the last word.
/// </summary>
internal static class Bootstrap
{
    /// <summary>
    /// How long a member that bootstraps a new cluster waits for the other members to say whether it has run before. If
    /// the cluster is really new, they are not running yet, so connecting fails at once. If it already runs, they may
    /// be slow, and without their answer the member could vote twice.
    /// </summary>
    private static readonly TimeSpan _founderTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a joining member tries to reach its cluster. After that it exits, and the supervisor starts it again.
    /// </summary>
    private static readonly TimeSpan _joinTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _joinRetryDelay = TimeSpan.FromMilliseconds(200);

    private static readonly TimeSpan _replayPoll = TimeSpan.FromMilliseconds(2);

    public static async Task<BootstrapPlan> PlanAsync(
        ServerOptions options,
        bool hasLog,
        TlsClientOptions? tls,
        ILogger logger,
        CancellationToken stop
    )
    {
        var isDiscovered = options.Discovery is not null || options.DiscoveryDomain is not null;
        if (hasLog && (isDiscovered || !options.InitialCluster.ContainsKey(options.Name)))
            return BootstrapPlan.Restart;
        if (!hasLog && !isDiscovered)
            await CheckOwnUrlsAsync(options, logger, stop);
        if (options.Discovery is { } discovery)
        {
            var registry = new RegistryDiscovery(logger, TimeProvider.System);
            options = options with { InitialCluster = await registry.JoinAsync(options, discovery, stop) };
        }
        else if (options.DiscoveryDomain is { } domain)
        {
            var names = new SrvDiscovery(DnsServiceLookup.OfThisMachine(), logger, TimeProvider.System);
            options = options with { InitialCluster = await names.FindAsync(options, domain, stop) };
        }

        var founding = FoundingPlan(options);
        if (options.JoinsExistingCluster)
            return hasLog ? BootstrapPlan.Restart : await JoinAsync(options, tls, logger, stop);
        if (hasLog)
            return founding;
        var etcd = EtcdPeers.FindAsync(options, tls, stop);
        var peers = await AskOthersAsync(options, tls, stop);
        try
        {
            RefuseIfFenced(options, founding, [.. peers, .. await etcd]);
            return founding;
        }
        catch (FencedException) when (FenceRules.IsRemoved(founding.Self, history: 0, peers))
        {
            throw new RemovedException();
        }
    }

    /// <summary>Asks the other members of --initial-cluster once.</summary>
    public static Task<AskedPeer[]> AskOthersAsync(ServerOptions options, TlsClientOptions? tls, CancellationToken stop)
    {
        var others = options.InitialCluster.Where(entry => entry.Key != options.Name);
        var timeout = AnswerTimeout(options);
        return Task.WhenAll(others.Select(entry => AskAsync(entry.Key, entry.Value, tls, timeout, stop)));
    }

    /// <summary>Refuses another member's directory. Call this before the node is connected to its peers.</summary>
    /// <exception cref="FencedException">The directory was swapped or cloned.</exception>
    public static async Task CheckOwnerAsync(ServerOptions options, KvNode node, CancellationToken stop)
    {
        if (node.Opened.IsNew)
            return;
        var flags = new OwnFlags(options.Name, options.AdvertisePeer);
        while (!FenceRules.KnowsOwner(node.Status, flags))
            await Task.Delay(_replayPoll, stop);
        var status = node.Status;
        if (!FenceRules.MayBeForeign(status, flags))
            return;
        var tls = TlsSetup.ForPeers(options);
        var timeout = AnswerTimeout(options);
        var elsewhere = status.Members.Where(member => member.PeerUrls.Count > 0 && !flags.IsAt(member));
        var peers = await Task.WhenAll(
            elsewhere.Select(member => AskAsync(member.Name, member.PeerUrls, tls, timeout, stop))
        );
        if (NodeSetup.FenceOf(options).JudgeOwner(status, flags, peers) is { } fence)
            throw new FencedException(fence, options.DataDirectory);
    }

    public static BootstrapPlan FoundingPlan(ServerOptions options) =>
        BootstrapPlan.Found(
            [.. options.InitialCluster.Select(entry => (entry.Key, entry.Value))],
            options.InitialClusterToken,
            options.Name
        );

    /// <summary>Checks that --initial-cluster and the advertised peer URLs agree, resolving host names.</summary>
    public static async Task CheckOwnUrlsAsync(ServerOptions options, ILogger logger, CancellationToken stop)
    {
        var own = options.InitialCluster[options.Name];
        if (
            OwnUrls.Difference(options.Name, own, options.AdvertisePeer) is { } difference
            && !await IsAtAsync(own, options.AdvertisePeer, logger, stop)
        )
            throw new StartException(difference);
    }

    private static Task<bool> IsAtAsync(
        IReadOnlyList<string> left,
        IReadOnlyList<string> right,
        ILogger logger,
        CancellationToken stop
    ) =>
        SameMember.IsAtAsync(
            left,
            right,
            SameMember.Patience,
            problem =>
                logger.Warn(
                    "failed to resolve URL Host",
                    ("urls", string.Join(',', left.Concat(right))),
                    ("error", problem)
                ),
            stop
        );

    private static Task<AskedPeer> AskAsync(
        string name,
        IReadOnlyList<string> urls,
        TlsClientOptions? tls,
        TimeSpan timeout,
        CancellationToken stop
    ) =>
        ReportInquiry.AskAsync(
            name,
            MemberIdentity.Ordered(urls),
            new ReportRequest { AtOnce = true },
            tls,
            timeout,
            stop
        );

    private static void RefuseIfFenced(ServerOptions options, BootstrapPlan plan, IReadOnlyList<AskedPeer> peers)
    {
        var start = new EmptyStart(plan, FoundingPlan(options).Cluster, options.DataDirectory);
        if (NodeSetup.FenceOf(options).JudgeEmpty(start, peers) is { } fence)
            throw new FencedException(fence, options.DataDirectory);
    }

    /// <summary>
    /// How long to wait for a member's answer: at least the election timeout, to allow for distant members. An election
    /// timeout is at least ten round trips, and asking a member takes four.
    /// </summary>
    public static TimeSpan AnswerTimeout(ServerOptions options) =>
        options.ElectionTimeout > _founderTimeout ? options.ElectionTimeout : _founderTimeout;

    private static async Task<BootstrapPlan> JoinAsync(
        ServerOptions options,
        TlsClientOptions? tls,
        ILogger logger,
        CancellationToken stop
    )
    {
        var since = Stopwatch.GetTimestamp();
        while (true)
        {
            var peers = await AskUntilAnsweredAsync(options, tls, stop);
            var isOver = Stopwatch.GetElapsedTime(since) >= _joinTimeout;
            // The answers may be from members that have not yet applied the addition of this one. Then ask again.
            var usable = peers.Where(peer =>
                peer.HasLog && (isOver || peer.Report.Members.Count == options.InitialCluster.Count)
            );
            if (usable.MaxBy(static peer => peer.Report.Applied) is { } source)
            {
                var plan = await JoiningPlanAsync(options, source.Report, logger, stop);
                RefuseIfFenced(options, plan, peers);
                // A founding member has its name before it runs, so the name is no reason for a fence.
                return plan.Members.Any(member => member.Id == plan.Self && member.IsStarted)
                    ? throw new StartException(FenceReasons.DataIsGone(plan.Self, options.DataDirectory))
                    : plan;
            }

            if (isOver)
            {
                if (await EtcdPeers.FindAsync(options, tls, stop) is [_, ..] etcd)
                    RefuseIfFenced(options, FoundingPlan(options), etcd);
                var urls = string.Join(',', peers.Select(static peer => peer.Address));
                throw new StartException(
                    $"cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs {urls}"
                );
            }

            await Task.Delay(_joinRetryDelay, stop);
        }
    }

    /// <summary>
    /// Asks all other members. After the first answer with data, the rest have only a moment, because the cluster may
    /// have no majority until this member has joined.
    /// </summary>
    private static async Task<AskedPeer[]> AskUntilAnsweredAsync(
        ServerOptions options,
        TlsClientOptions? tls,
        CancellationToken stop
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        async Task<AskedPeer> AskOneAsync(string name, IReadOnlyList<string> urls)
        {
            try
            {
                var peer = await AskAsync(name, urls, tls, GrpcChannelOptions.ConnectTimeoutDefault, limit.Token);
                if (peer.HasLog)
                    limit.CancelAfter(options.ElectionTimeout / 2);
                return peer;
            }
            catch (OperationCanceledException) when (!stop.IsCancellationRequested)
            {
                return new AskedPeer(name, MemberIdentity.Ordered(urls), new MemberReport());
            }
        }

        var others = options.InitialCluster.Where(entry => entry.Key != options.Name);
        return await Task.WhenAll(others.Select(entry => AskOneAsync(entry.Key, entry.Value)));
    }

    private static async Task<BootstrapPlan> JoiningPlanAsync(
        ServerOptions options,
        MemberReport cluster,
        ILogger logger,
        CancellationToken stop
    )
    {
        if (cluster.Members.Count != options.InitialCluster.Count)
        {
            throw new StartException(
                $"error validating peerURLs: member count is unequal: the cluster has {cluster.Members.Count} members, --initial-cluster lists {options.InitialCluster.Count}; run `kvctl member add` first and copy the settings it prints"
            );
        }

        var self = MemberId.None;
        var members = cluster.Members.Select(Member.Of).ToList();
        foreach (var member in members)
        {
            var urls = member.PeerUrls.Order(StringComparer.Ordinal).ToArray();
            if (await NameOfAsync(options, urls, logger, stop) is not { } name)
                throw new StartException(
                    $"error validating peerURLs: unmatched member while checking PeerURLs: {string.Join(',', urls)} is not in --initial-cluster"
                );
            if (name == options.Name)
                self = member.Id;
        }

        if (self.IsNone)
            throw new StartException(
                $"error validating peerURLs: no member of the cluster has the URLs that --initial-cluster lists for {options.Name}"
            );
        return BootstrapPlan.Join(new ClusterId(cluster.Cluster), self, members);
    }

    /// <summary>The name of the member with these URLs in --initial-cluster, or null.</summary>
    private static async Task<string?> NameOfAsync(
        ServerOptions options,
        string[] urls,
        ILogger logger,
        CancellationToken stop
    )
    {
        var exact = options.InitialCluster.FirstOrDefault(entry =>
            entry.Value.SequenceEqual(urls, StringComparer.Ordinal)
        );
        if (exact.Key is { } name)
            return name;
        foreach (var (other, given) in options.InitialCluster)
        {
            if (await IsAtAsync(urls, given, logger, stop))
                return other;
        }

        return null;
    }
}
