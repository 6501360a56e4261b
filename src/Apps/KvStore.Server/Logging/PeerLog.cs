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
    public static PeerEvents Events(ILogger logger, PeerMetrics metrics, Func<MemberId, string> nameOf) =>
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
                // Log this only for the control stream, so that it appears once for each peer.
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
                    "cannot connect to the peer URL of a member, which serves over its own connections; check its firewall and its address, and that no HTTP proxy is in between",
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
            OnRefusedByPeer = (peer, answer) =>
            {
                // Start scripts delete the data of a member that logs its removal, so an unproven one is reworded.
                var reason =
                    answer.Refusal == PeerRefusal.RemovedOrLeftBehind
                        ? "that member has removed this one, or was recovered or forced into a new cluster without it"
                        : answer.Status.Message;
                logger.Warn("a member rejected our connection", ("member", peer.ToString()), ("error", reason));
                if (answer.Refusal == PeerRefusal.OtherCluster)
                    logger.Warn(
                        "request sent was ignored by remote peer due to cluster ID mismatch",
                        ("remote-peer-id", peer.ToString()),
                        ("error", RefusalTexts.OtherCluster)
                    );
            },
            OnRoundTrip = metrics.OnRoundTrip,
            OnClockDrift = (peer, drift) =>
                logger.Warn(
                    "prober found high clock drift",
                    ("remote-peer-id", peer.ToString()),
                    ("clock-drift", drift)
                ),
        };
}
