using System.Collections.Concurrent;
using KvStore.Api;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// The metrics of connections to other members: their state, traffic, disconnections and round-trip times. Thread-safe.
/// </summary>
internal sealed class PeerMetrics
{
    private static readonly double[] _roundTripSeconds = Histogram.Exponential(0.0001, 2, 16);

    private readonly ConcurrentDictionary<MemberId, Histogram> _roundTrips = new();
    private readonly ConcurrentDictionary<(MemberId Peer, PeerChannel Channel), bool> _connected = new();
    private readonly ConcurrentDictionary<MemberId, long> _disconnections = new();

    /// <summary>Null until the member's data is open.</summary>
    public RivalMembers? Rivals { get; set; }

    /// <summary>Null until the member's data is open.</summary>
    public Predicate<MemberId>? HasDiverged { get; set; }

    public void OnConnected(MemberId peer, PeerChannel channel) => _connected[(peer, channel)] = true;

    public void OnDisconnected(MemberId peer, PeerChannel channel)
    {
        _connected.TryRemove((peer, channel), out _);
        _disconnections.AddOrUpdate(peer, 1, static (_, count) => count + 1);
    }

    public void OnRoundTrip(MemberId peer, TimeSpan time) =>
        _roundTrips
            .GetOrAdd(peer, static peer => new Histogram(
                "etcd_network_peer_round_trip_time_seconds",
                _roundTripSeconds,
                $"To=\"{peer}\""
            ))
            .Observe(time);

    public void WriteTo(PrometheusText text, NodeStatus status, IEnumerable<PeerCounters> counters)
    {
        var others = status.Members.Select(member => member.Id).Where(id => id != status.Self).ToArray();
        string Pair(MemberId peer) => $"Local=\"{status.Self}\",Remote=\"{peer}\"";
        // As in etcd, the list includes this member, and removed members with the value 0.
        text.Family("etcd_network_known_peers");
        foreach (var member in status.Members)
            text.Sample("etcd_network_known_peers", Pair(member.Id), 1);
        foreach (var removed in status.RemovedMembers)
            text.Sample("etcd_network_known_peers", Pair(removed), 0);
        text.Family("etcd_network_active_peers");
        foreach (var peer in others)
            text.Sample(
                "etcd_network_active_peers",
                Pair(peer),
                _connected.Keys.Any(connection => connection.Peer == peer) ? 1 : 0
            );
        text.Family("etcd_network_disconnected_peers_total");
        // Only the dictionary's own ToArray is atomic. OrderBy alone throws if an entry is added while it copies.
        foreach (var (peer, count) in _disconnections.ToArray().OrderBy(entry => entry.Key.Value))
            text.Sample("etcd_network_disconnected_peers_total", Pair(peer), count);
        WriteCounters(text, [.. counters.OrderBy(peer => peer.Member.Value)]);
        text.Family("etcd_network_peer_round_trip_time_seconds");
        foreach (var (_, times) in _roundTrips.ToArray().OrderBy(entry => entry.Key.Value))
            times.WriteTo(text);
        text.Family("kvstore_peer_log_diverged");
        foreach (var peer in others)
            text.Sample("kvstore_peer_log_diverged", $"Remote=\"{peer}\"", HasDiverged?.Invoke(peer) == true ? 1 : 0);
        WriteRivals(text, Rivals?.Current ?? []);
    }

    private static void WriteRivals(PrometheusText text, IReadOnlyList<Rival> rivals)
    {
        text.Family("kvstore_rival_revision");
        foreach (var rival in rivals)
            text.Sample("kvstore_rival_revision", $"Remote=\"{rival.Id}\"", rival.Revision);
        text.Family("kvstore_rival_has_leader");
        foreach (var rival in rivals)
        {
            if (rival.HasLeader is { } hasLeader)
                text.Sample("kvstore_rival_has_leader", $"Remote=\"{rival.Id}\"", hasLeader ? 1 : 0);
        }
    }

    private static void WriteCounters(PrometheusText text, PeerCounters[] peers)
    {
        (string Name, string Label, Func<PeerCounters, long> Value)[] families =
        [
            ("etcd_network_peer_sent_bytes_total", "To", peer => peer.BytesSent),
            ("etcd_network_peer_received_bytes_total", "From", peer => peer.BytesReceived),
            ("etcd_network_peer_sent_failures_total", "To", peer => peer.SendFailures),
            ("etcd_network_peer_received_failures_total", "From", peer => peer.ReceiveFailures),
            ("kvstore_peer_dropped_messages_total", "To", peer => peer.FramesDropped),
            ("kvstore_peer_url_unreachable", "To", peer => peer.IsOneWay ? 1 : 0),
        ];
        foreach (var (name, label, value) in families)
        {
            text.Family(name);
            foreach (var peer in peers)
                text.Sample(name, $"{label}=\"{peer.Member}\"", value(peer));
        }
    }
}
