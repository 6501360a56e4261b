using KvStore.Api;
using KvStore.Node;

namespace KvStore.Server;

internal sealed record RunningMember(KvNode Node, HistoryGate Gate, PeerEndpoint Peers, EtcdServices Services);
