using KvStore.Primitives;

namespace KvStore.Platform;

/// <summary>
/// Sends opaque frames to the other members. A frame may be dropped, delayed or overtaken, though one connection of one
/// channel keeps the order. Never blocks.
/// </summary>
/// <remarks>
/// A frame of <see cref="PeerChannel.Log"/> is delivered at most once, because a forwarded proposal must not be applied
/// twice. Only raft resends, where that is safe. Frames of other channels may be duplicated.
/// A frame of <see cref="PeerChannel.Snapshot"/> is <see cref="LentBytes"/>, which the network and the inbox take over.
/// </remarks>
public interface IPeerNetwork
{
    /// <summary>
    /// Queues a frame. Drops it and returns false if the queue to that member is full or the member is unknown.
    /// </summary>
    bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame);

    /// <summary>
    /// The largest frame that a member accepts; for one not heard from, the limit of current releases.
    /// <see cref="TrySend"/> always refuses larger frames, so no log entry may need one: every entry must reach every
    /// member.
    /// </summary>
    int FrameBytesMax(MemberId member) => RequestSizes.FrameBytesMax;

    /// <summary>
    /// The features that a member announced when it last connected; none if it has not been heard from.
    /// </summary>
    PeerFeatures FeaturesOf(MemberId member) => PeerFeatures.None;

    /// <summary>The <see cref="LeaderPriority"/> that a member had when it last connected.</summary>
    int PriorityOf(MemberId member) => LeaderPriority.Default;

    /// <summary>Adds a member, or changes its peer URLs.</summary>
    void SetPeer(MemberId member, IReadOnlyList<string> urls);

    void RemovePeer(MemberId member);
}

/// <summary>Receives frames from other members. Any thread. The receiver owns the frame afterwards.</summary>
public interface IPeerInbox
{
    /// <summary>
    /// False if the inbox is full. The transport then waits (back-pressure on the connection) or drops the frame,
    /// depending on the channel.
    /// </summary>
    bool TryReceive(MemberId from, PeerChannel channel, ReadOnlyMemory<byte> frame);

    /// <summary>
    /// The <see cref="PeerChannel.Control"/> or <see cref="PeerChannel.Log"/> connection to a member was lost or could
    /// not be made; raft stops pipelining to it. A lost snapshot connection is not reported: its chunks are resent.
    /// </summary>
    void OnUnreachable(MemberId member);
}

/// <summary>
/// Messages and commands that older releases do not know (ADR 0061). A message is sent only to a member that announces
/// its feature, and a command is proposed only if all members do. The numbers are on the wire, and a released one never
/// changes its meaning.
/// </summary>
[Flags]
public enum PeerFeatures
{
    None = 0,

    /// <summary>A heartbeat response says whether its sender is unhealthy or full.</summary>
    Health = 1,

    /// <summary>A forwarded proposal can be limited to one term.</summary>
    ProposalsInTerm = 2,

    /// <summary>The leader renews several leases in one call.</summary>
    RenewalGroups = 4,

    /// <summary>
    /// A chunk of a snapshot may be compressed, and may end within any record. The refusal of a snapshot gives its
    /// reason.
    /// </summary>
    CompressedSnapshots = 8,

    /// <summary>The leader tells a lagging member how far that member has caught up.</summary>
    CatchUpReports = 16,

    /// <summary>On request, a member dials a peer that cannot dial it.</summary>
    CallBacks = 32,

    /// <summary>
    /// The comparison of members' data can check each table separately, list its records, and align password hashes.
    /// </summary>
    ComparedTables = 64,

    /// <summary>A learner can be a read replica. A learner whose data differs is told so, and stops serving.</summary>
    ReadReplicas = 128,

    /// <summary>A member tells its digest of what it applied.</summary>
    Digests = 256,

    /// <summary>The leader may tell a lagging member that its own store is damaged.</summary>
    DamageReports = 512,

    /// <summary>A member gives its store for a repair only if its data was seen to agree with the others'.</summary>
    ComparedDonors = 1024,

    All =
        Health
        | ProposalsInTerm
        | RenewalGroups
        | CompressedSnapshots
        | CatchUpReports
        | CallBacks
        | ComparedTables
        | ReadReplicas
        | Digests
        | DamageReports
        | ComparedDonors,
}

/// <summary>
/// The purpose of a frame. Each channel has its own stream, so that a large frame never delays an election.
/// </summary>
public enum PeerChannel
{
    /// <summary>Heartbeats, votes and other small, urgent messages. Dropped when the queue is full.</summary>
    Control = 0,

    /// <summary>Log entries, their acknowledgements, and forwarded proposals.</summary>
    Log = 1,

    /// <summary>Snapshot chunks, sent only as fast as the receiver accepts them.</summary>
    Snapshot = 2,
}
