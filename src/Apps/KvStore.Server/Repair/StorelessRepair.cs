using System.Diagnostics;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>
/// Fetches a store for a member that cannot run with its own (DAMAGE-3). Such a member has no list of members. Its
/// donors are the peers that dial it, and those that the members in --initial-cluster list.
/// </summary>
internal sealed class StorelessRepair(ServerParts parts, StorageException damage)
{
    private const string Waiting = "the store is damaged; fetching the store of a peer";

    /// <summary>
    /// How long the member keeps asking before it refuses to start. That is enough for the peers to start after a cut
    /// of power. Later, the supervisor's restarts repeat the attempt, and the operator sees the refusal.
    /// </summary>
    private static readonly TimeSpan _askingMax = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan _roundPause = TimeSpan.FromMilliseconds(500);

    /// <summary>Returns a repair that has received its store. The peer and metrics ports must be bound.</summary>
    /// <exception cref="StorageException">No peer has sent a store. The member's data is unchanged.</exception>
    public async Task<StoreRepair> RunAsync(CancellationToken stop)
    {
        if (parts.Repairs.Refusal() is { } refusal)
            throw Refuse(refusal);
        parts.Logger.Fail(null, Waiting, ("error", damage.Message));
        await parts.Probes.StartAsync(Waiting);
        var fetching = FetchAsync(stop);
        await parts.Probes.DuringAsync(fetching);
        return await fetching;
    }

    private async Task<StoreRepair> FetchAsync(CancellationToken stop)
    {
        var lateNetwork = new LatePeerNetwork();
        using var node = StorelessNode.Start(PlatformWith(lateNetwork), NodeSetup.Options(parts));
        parts.Probes.ShowStoreless(node.Self);
        using var lanes = parts.Lanes;
        using var ticks = new TickPump(parts.Clock, parts.Options.HeartbeatInterval, _ => node.Tick());
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var gate = new StorelessGate(node);
        var transport = parts.Options.Memory.Limit(
            PeerEndpoint.TransportOptions(parts.Options, node.Cluster, node.Self)
        );
        await using var network = new PeerNetwork(transport with { Gate = gate, Stopping = ending.Token });
        lateNetwork.Attach(network);
        var listener = await PeerEndpoint.ListenAsync(parts, network, ending.Token);
        network.Start(node);
        var dialling = DialListedPeersAsync(node, network, ending.Token);
        try
        {
            return await AskUntilRefusedAsync(node, gate, network, stop);
        }
        finally
        {
            await ending.CancelAsync();
            await dialling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Listeners.StopAsync(listener);
        }
    }

    private async Task<StoreRepair> AskUntilRefusedAsync(
        StorelessNode node,
        StorelessGate gate,
        PeerNetwork network,
        CancellationToken stop
    )
    {
        var started = Stopwatch.GetTimestamp();
        var lastProblem = "no peer has connected";
        while (Stopwatch.GetElapsedTime(started) < _askingMax)
        {
            await Task.Delay(_roundPause, stop);
            var repairs = gate.Donors.Select(donor => new StoreRepair(donor, RepairCause.Damage, node.History));
            var (repair, problem) = await DamageRepair.AskEachAsync(repairs, node, network, parts, stop);
            if (repair is not null)
                return repair;
            if (problem.Length > 0)
                lastProblem = problem;
        }

        throw Refuse(lastProblem);
    }

    /// <summary>Peers that cannot dial this member connect only after this member has dialled them.</summary>
    private async Task DialListedPeersAsync(StorelessNode node, PeerNetwork network, CancellationToken ending)
    {
        var survey = PeerSurvey.OfInitialCluster(parts.Options);
        while (true)
        {
            var reports = (await survey.AskAllAsync(ending)).Select(static peer => peer.Report);
            var newest = reports
                .Where(report => report.Cluster == node.Cluster.Value)
                .MaxBy(static report => report.Applied);
            foreach (var listed in newest?.Members.Where(listed => listed.Id != node.Self.Value) ?? [])
                network.SetPeer(new MemberId(listed.Id), listed.PeerUrls);
            if (newest is not null)
                return;
            await Task.Delay(_roundPause, ending);
        }
    }

    private NodePlatform PlatformWith(IPeerNetwork network) =>
        new()
        {
            Files = parts.Files,
            Stores = new RocksOrderedStoreProvider(parts.Store),
            Network = network,
            Lanes = parts.Lanes,
            Replies = parts.Calls,
            Trace = new TraceLog(parts.Logger),
            Now = () => parts.Clock.Now,
            Seed = Entropy.NextSeed(),
        };

    private StorageException Refuse(string problem) =>
        new(StorageFailure.Corrupt, $"{damage.Message}; no peer has sent a store ({problem})", damage)
        {
            IsStoreDamage = true,
        };
}
