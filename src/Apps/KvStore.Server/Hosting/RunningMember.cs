using KvStore.Api;
using KvStore.Node;

namespace KvStore.Server;

/// <summary>A started node and the objects built around it.</summary>
internal sealed record RunningMember(KvNode Node, HistoryGate Gate, PeerEndpoint Peers, EtcdServices Services);
