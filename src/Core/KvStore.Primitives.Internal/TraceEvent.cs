namespace KvStore.Primitives;

/// <summary>
/// An event in Core. Core does not log: these events feed the golden transcripts, the structured logs and the metrics.
/// Each <see cref="TraceKind"/> documents the meaning of its numbers.
/// </summary>
public readonly record struct TraceEvent(TraceKind Kind, ulong A = 0, ulong B = 0, ulong C = 0, string? Detail = null)
{
    /// <summary>Bytes that belong to the event. Valid only while the event is emitted.</summary>
    public ReadOnlyMemory<byte> Data { get; init; }
}

/// <summary>The kinds of events that Core emits, and the meaning of their numbers (A, B, C).</summary>
public enum TraceKind
{
    None = 0,

    // Consensus

    /// <summary>A = term, B = leader id (0: none).</summary>
    LeaderChanged,

    /// <summary>A = term.</summary>
    BecameFollower,

    /// <summary>A = the term that the member asks about, without entering it.</summary>
    BecamePreCandidate,

    /// <summary>A = term.</summary>
    BecameCandidate,

    /// <summary>A = term.</summary>
    BecameLeader,

    /// <summary>A = term. A majority did not answer the leader for one election timeout.</summary>
    SteppedDownWithoutQuorum,

    /// <summary>A = member, B = its next index.</summary>
    PeerNeedsSnapshot,

    /// <summary>
    /// A = new number of voters, B = new number of learners, C = number of outgoing voters (above zero while the
    /// membership is joint).
    /// </summary>
    MembershipChanged,

    /// <summary>A = member that sent the message. Detail says what is wrong with it.</summary>
    PeerFrameRefused,

    /// <summary>
    /// The member's log does not match the cluster's. A = peer whose message revealed it (0: found at start), B = last
    /// index of the log, C = index that the log is known to have held. Detail gives the reason.
    /// </summary>
    RaftQuarantined,

    /// <summary>A = member that is to become the leader, B = its acknowledged index.</summary>
    LeadershipTransferStarted,

    /// <summary>A = member that was to become the leader.</summary>
    LeadershipTransferAborted,

    // Log

    /// <summary>A = bytes removed from the incomplete end of the last segment.</summary>
    WalTailRepaired,

    /// <summary>A = first index of the new segment.</summary>
    WalSegmentOpened,

    /// <summary>A = index below which segments were removed, B = their number.</summary>
    WalPrefixRemoved,

    /// <summary>
    /// A = 0 (Core has no clock; the file system measures how long a sync takes), B = bytes since the last sync.
    /// </summary>
    WalSynced,

    // State machine, store

    /// <summary>A = number of entries, B = duration in microseconds, C = applied index.</summary>
    Applied,

    /// <summary>
    /// The Apply lane starts to apply entries, or continues after a commit. The time of the next entry is measured from
    /// here.
    /// </summary>
    ApplyStarted,

    /// <summary>
    /// A = kind of the entry's command (0: none), B = 1 if the command succeeded, 0 if it was refused. Data is the
    /// command.
    /// </summary>
    EntryApplied,

    /// <summary>A = consistent index now on disk.</summary>
    StoreFlushed,

    /// <summary>
    /// A = compact revision. The removal of old versions starts; receivers of this event measure how long it takes.
    /// </summary>
    CompactionStarted,

    /// <summary>One step of a compaction starts; no entry is applied until it ends.</summary>
    CompactionStepStarted,

    CompactionStepFinished,

    /// <summary>A = compact revision, B = revisions removed.</summary>
    CompactionFinished,

    /// <summary>A = lease id, B = its TTL in seconds.</summary>
    LeaseGranted,

    /// <summary>A = lease id, B = number of keys deleted.</summary>
    LeaseExpired,

    /// <summary>A = receiving member, B = snapshot index.</summary>
    SnapshotSendStarted,

    /// <summary>A = receiving member, B = snapshot index. Detail is empty on success.</summary>
    SnapshotSendFinished,

    /// <summary>A = sending member, B = snapshot index.</summary>
    SnapshotReceiveStarted,

    /// <summary>A = snapshot index, B = bytes of records received. Detail is empty on success.</summary>
    SnapshotReceiveFinished,

    /// <summary>A = snapshot index.</summary>
    SnapshotInstalled,

    // Watch

    /// <summary>A = watchers that became unsynced.</summary>
    WatchersLagging,

    // More log events; appended here because the enum's numbers are public

    /// <summary>
    /// Entries kept for a lagging member were dropped. A = the log's new first index. Detail says why.
    /// </summary>
    WalGivenUp,

    /// <summary>An unused store could not be removed. Detail has its path and the cause.</summary>
    StoreLeftBehind,

    /// <summary>
    /// The member's store cannot be read, also at a second attempt. Detail has the file and the cause.
    /// </summary>
    StoreDamaged,

    /// <summary>A copy of the member's store cannot be read. Detail has the file and the cause.</summary>
    StoreCopyUnreadable,

    /// <summary>
    /// A pass of the scrub has ended without a failure. A is its time in ticks. B is 1 if damage was known until now.
    /// </summary>
    StoreScrubbed,

    /// <summary>The damaged store that a repair had kept is removed, for lack of room. Detail has its path.</summary>
    DamagedStoreRemoved,

    /// <summary>
    /// A read of the member's store has failed, and the scrub will look for damage. Detail has the cause.
    /// </summary>
    StoreReadFailed,

    /// <summary>A folder has the name of a store, but the catalog does not list it. Detail has its path.</summary>
    StoreUnlisted,

    /// <summary>A record of the log is damaged, and goes after the store's next flush. Detail has its place.</summary>
    WalDamaged,
}
