using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// A message to the Consensus lane. It is a struct, because each call needs one. Its kind defines which fields are
/// used.
/// </summary>
internal readonly record struct ConsensusMessage
{
    public ConsensusMessageKind Kind { get; private init; }

    public RequestId Request { get; private init; }

    public ReadOnlyMemory<byte> Bytes { get; private init; }

    public ulong Number { get; private init; }

    public object? Event { get; private init; }

    public static ConsensusMessage Propose(RequestId request, ReadOnlyMemory<byte> command) =>
        new()
        {
            Kind = ConsensusMessageKind.Propose,
            Request = request,
            Bytes = command,
        };

    public static ConsensusMessage Ask(RequestId id, NodeRequest request) =>
        new()
        {
            Kind = ConsensusMessageKind.Ask,
            Request = id,
            Event = request,
        };

    public static ConsensusMessage Peer(PeerArrival arrival) =>
        new() { Kind = ConsensusMessageKind.Peer, Event = arrival };

    public static ConsensusMessage Tick(Instant now) =>
        new() { Kind = ConsensusMessageKind.Tick, Number = (ulong)now.Ticks };

    public static ConsensusMessage Persisted(PersistMark mark) =>
        new() { Kind = ConsensusMessageKind.Persisted, Number = mark.Sequence };

    public static ConsensusMessage Applied(LogIndex index) =>
        new() { Kind = ConsensusMessageKind.Applied, Number = index.Value };

    public static ConsensusMessage ProposeAsLeader(Term term, ReadOnlyMemory<byte> command) =>
        new()
        {
            Kind = ConsensusMessageKind.ProposeAsLeader,
            Bytes = command,
            Number = term.Value,
        };

    public static ConsensusMessage PeerUnreachable(MemberId member) =>
        new() { Kind = ConsensusMessageKind.PeerUnreachable, Number = member.Value };

    public static ConsensusMessage Of(ConsensusEvent other) =>
        new() { Kind = ConsensusMessageKind.Event, Event = other };
}

internal enum ConsensusMessageKind
{
    /// <summary>A client's command: Request, Bytes.</summary>
    Propose = 0,

    /// <summary>A <see cref="NodeRequest"/>: Request, Event.</summary>
    Ask,

    /// <summary>A decoded message from a peer: Event.</summary>
    Peer,

    /// <summary>A tick: Number = ticks of the current time.</summary>
    Tick,

    /// <summary>Number = sequence of the persist mark.</summary>
    Persisted,

    /// <summary>Number = the last applied index.</summary>
    Applied,

    /// <summary>
    /// A command that the member proposes as leader of a term. It is dropped if the member no longer leads in that
    /// term: Bytes, Number = term.
    /// </summary>
    ProposeAsLeader,

    /// <summary>The last connection to a peer was lost: Number = member.</summary>
    PeerUnreachable,

    /// <summary>A <see cref="ConsensusEvent"/>: Event.</summary>
    Event,
}

/// <summary>
/// Messages to the Consensus lane that need no struct, because they are rare or stand for many calls.
/// </summary>
internal abstract record ConsensusEvent
{
    /// <summary>Commands of several clients.</summary>
    public sealed record Proposals(Proposal[] Group) : ConsensusEvent;

    /// <summary>An entry of kind Membership was applied. Change is null if the state machine refused it.</summary>
    public sealed record MembershipApplied(MembershipChange? Change, ClusterState Cluster) : ConsensusEvent;

    /// <summary>
    /// The cluster changed in another way: a member published its attributes, or the cluster version changed.
    /// </summary>
    public sealed record ClusterChanged(ClusterState Cluster) : ConsensusEvent;

    /// <summary>A complete snapshot was received and stored.</summary>
    public sealed record SnapshotArrived(SnapshotMetadata Snapshot, MemberId From, Term Term, string Path)
        : ConsensusEvent;

    /// <summary>A snapshot has replaced the store.</summary>
    public sealed record SnapshotInstalled(SnapshotMetadata Snapshot, ClusterState Cluster) : ConsensusEvent;

    /// <summary>The Background lane has finished, or failed, to send a snapshot to a member.</summary>
    public sealed record SnapshotSendFinished(MemberId To, LogIndex Index, CatchUpProblem Outcome) : ConsensusEvent
    {
        public bool Delivered => Outcome == CatchUpProblem.None;
    }

    /// <summary>A member has acknowledged so many bytes of the records of a snapshot.</summary>
    public sealed record SnapshotAdvanced(MemberId To, LogIndex Index, long Bytes) : ConsensusEvent;

    /// <summary>
    /// The snapshot has given way to that of another member, and will begin anew. For raft, it is still being sent.
    /// </summary>
    public sealed record SnapshotPostponed(MemberId To) : ConsensusEvent;

    /// <summary>A peer reports how far this member has caught up.</summary>
    public sealed record CatchUpReported(MemberId By, CatchUp Report) : ConsensusEvent;

    /// <summary>
    /// The Log lane has passed appends from disk to the network, which may have refused the last one.
    /// </summary>
    public sealed record AppendsSent(RaftMessage First, (LogIndex Last, long Bytes)[] Sent, bool IsLost)
        : ConsensusEvent;

    /// <summary>
    /// The log on disk starts after an index. IsLong: it has more than the usual amount, for members that are behind.
    /// </summary>
    public sealed record LogTrimmed(LogIndex Start, bool IsLong) : ConsensusEvent;

    /// <summary>The store contains everything up to the index, and it is on disk in files of this size.</summary>
    public sealed record StoreFlushed(LogIndex Index, long FileBytes) : ConsensusEvent;

    /// <summary>A peer reports that this member was removed.</summary>
    public sealed record RemovalReported(MemberId By) : ConsensusEvent;
}

/// <summary>
/// A message from a peer, decoded and checked on the transport's thread. It is a class, so that the lane's queue does
/// not copy it.
/// </summary>
internal sealed class PeerArrival(in RaftMessage message)
{
    public readonly RaftMessage Message = message;
}
