namespace KvStore.Node;

internal sealed record ConsensusLinks(PeerSender Sender, PeerTable Peers, ConsensusOutboxes Outboxes);
