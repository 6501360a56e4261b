namespace KvStore.Node;

/// <summary>How the Consensus lane reaches the other members and the other lanes.</summary>
internal sealed record ConsensusLinks(PeerSender Sender, PeerTable Peers, ConsensusOutboxes Outboxes);
