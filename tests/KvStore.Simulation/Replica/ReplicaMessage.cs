using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Simulation;

/// <summary>A message to the simulated thread that runs a RaftReplica's consensus.</summary>
internal abstract record ReplicaMessage
{
    public sealed record Tick : ReplicaMessage;

    public sealed record Peer(RaftMessage Message) : ReplicaMessage;

    public sealed record Unreachable(MemberId Member) : ReplicaMessage;

    public sealed record Put(RequestId Request, int Key, ulong Value, int Ballast) : ReplicaMessage;

    public sealed record Get(RequestId Request, int Key) : ReplicaMessage;

    public sealed record Transfer(MemberId To) : ReplicaMessage;

    public sealed record Persisted(PersistMark Mark) : ReplicaMessage;

    public sealed record Snapshot(MemberId From, Term Term, SnapshotMetadata Mark, byte[] State) : ReplicaMessage;

    public sealed record SnapshotSent(MemberId To, LogIndex Index, bool Delivered) : ReplicaMessage;
}
