using KvStore.Api;
using KvStore.Node;

namespace KvStore.Server;

/// <summary>The node of a member, and the objects that are built around the node during the start.</summary>
internal sealed record RunningMember(KvNode Node, HistoryGate Gate, PeerEndpoint Peers, EtcdServices Services);
