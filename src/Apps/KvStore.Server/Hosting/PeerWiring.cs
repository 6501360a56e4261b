using KvStore.Api;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Primitives;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Logs and counts the events of the peer transport. The log lines are etcd's, because alerts search for them.
/// </summary>
internal static class PeerLog
{
    private const string ClusterMismatch = "cluster ID mismatch";

    public static PeerEvents Events(
        ILogger logger,
        PeerMetrics metrics,
        Func<MemberId, string> nameOf,
        Action onRemoved
    ) =>
        new()
        {
            OnConnected = (peer, channel) =>
            {
                metrics.OnConnected(peer, channel);
                logger.Info(
                    "established TCP streaming connection with remote peer",
                    ("remote-peer-id", peer.ToString()),
                    ("channel", channel.ToString())
                );
                // The control stream stands for the peer, so that this is logged once and not for each stream.
                if (channel == PeerChannel.Control)
                    logger.Info("peer became active", ("peer-id", peer.ToString()));
            },
            OnDisconnected = (peer, channel, reason) =>
            {
                metrics.OnDisconnected(peer, channel);
                logger.Warn(
                    "lost TCP streaming connection with remote peer",
                    ("remote-peer-id", peer.ToString()),
                    ("channel", channel.ToString()),
                    ("error", reason)
                );
                if (channel == PeerChannel.Control)
                    logger.Warn(
                        "peer became inactive (message send to peer failed)",
                        ("peer-id", peer.ToString()),
                        ("error", reason)
                    );
            },
            OnUnreachable = (peer, reason) =>
                logger.Warn("failed to reach the peer URL", ("remote-member-id", peer.ToString()), ("error", reason)),
            OnOneWay = (peer, reason) =>
                logger.Warn(
                    "cannot connect to the peer URL of a member, which serves over its own connections; check its firewall and its address",
                    ("member", nameOf(peer)),
                    ("remote-peer-id", peer.ToString()),
                    ("error", reason)
                ),
            OnTwoWay = peer =>
                logger.Info(
                    "the peer URL of a member can be reached again",
                    ("member", nameOf(peer)),
                    ("remote-peer-id", peer.ToString())
                ),
            OnOwnUrlUnreachable = peer =>
                logger.Warn(
                    "another member cannot connect to this member's peer URL; check the firewall and --listen-peer-urls",
                    ("member", nameOf(peer)),
                    ("remote-peer-id", peer.ToString())
                ),
            OnRefused = new PeerRefusalLog(logger, TimeProvider.System).OnRefused,
            OnRefusedByPeer = (peer, status) =>
            {
                logger.Warn("a member rejected our connection", ("member", peer.ToString()), ("error", status.Message));
                if (status.Message.StartsWith(ClusterMismatch, StringComparison.Ordinal))
                    logger.Warn(
                        "request sent was ignored by remote peer due to cluster ID mismatch",
                        ("remote-peer-id", peer.ToString()),
                        ("error", ClusterMismatch)
                    );
                if (status.Message == PeerHandshake.RemovedText)
                    onRemoved();
            },
            OnRoundTrip = metrics.OnRoundTrip,
        };
}

/// <summary>Sends the services' calls to other members through the peer transport.</summary>
internal sealed class ServerPeerCalls(PeerNetwork network) : IPeerCalls
{
    public static void Handle(PeerNetwork network, PeerCalls calls)
    {
        foreach (var method in PeerCalls.Methods)
            network.Handle(method, (_, request, ended) => calls.AnswerAsync(method, request, ended));
    }

    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(
        MemberId to,
        string method,
        ReadOnlyMemory<byte> request,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => await network.CallAsync(to, method, request, timeout, cancellationToken);

    public TimeSpan? ConnectedFor(MemberId member) => network.ConnectedFor(member);

    public PeerFeatures FeaturesOf(MemberId member) => network.FeaturesOf(member);
}

/// <summary>
/// Stands in for the peer transport until it exists, because the transport needs ids that only a restored node knows.
/// It remembers which peers were set or removed, and drops messages, as the interface allows.
/// </summary>
internal sealed class LatePeerNetwork : IPeerNetwork
{
    // A restarted node reports removed members only once, before the transport exists (C1).
    private readonly HashSet<MemberId> _removedEarly = [];

    private readonly Lock _lock = new();
    private readonly Dictionary<MemberId, IReadOnlyList<string>> _early = [];
    private IPeerNetwork? _network;

    public void Attach(IPeerNetwork network)
    {
        lock (_lock)
        {
            foreach (var (member, urls) in _early)
                network.SetPeer(member, urls);
            foreach (var member in _removedEarly)
                network.RemovePeer(member);
            _early.Clear();
            _removedEarly.Clear();
            Volatile.Write(ref _network, network);
        }
    }

    public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame) =>
        Volatile.Read(ref _network) is { } network && network.TrySend(to, channel, frame);

    public int FrameBytesMax(MemberId member) =>
        Volatile.Read(ref _network)?.FrameBytesMax(member) ?? RequestSizes.FrameBytesMax;

    public PeerFeatures FeaturesOf(MemberId member) =>
        Volatile.Read(ref _network)?.FeaturesOf(member) ?? PeerFeatures.None;

    public int PriorityOf(MemberId member) => Volatile.Read(ref _network)?.PriorityOf(member) ?? LeaderPriority.Default;

    public void SetPeer(MemberId member, IReadOnlyList<string> urls)
    {
        lock (_lock)
        {
            if (_network is { } network)
            {
                network.SetPeer(member, urls);
                return;
            }

            _early[member] = urls;
            _removedEarly.Remove(member);
        }
    }

    public void RemovePeer(MemberId member)
    {
        lock (_lock)
        {
            if (_network is { } network)
            {
                network.RemovePeer(member);
                return;
            }

            _early.Remove(member);
            _removedEarly.Add(member);
        }
    }
}
