using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// All limits of a member, with their units and reasons. Times are etcd's defaults unless documented otherwise.
/// </summary>
public sealed record NodeOptions
{
    /// <summary>The member's directory. Its log and its store are in subdirectories.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The member's name, which is published through the log.</summary>
    public string Name { get; init; } = "default";

    /// <summary>The URLs for clients, published together with the name.</summary>
    public IReadOnlyList<string> ClientUrls { get; init; } = [];

    /// <summary>The version of this server (major.minor.patch). The leader raises the cluster version to it.</summary>
    public string ServerVersion { get; init; } = "3.7.0";

    /// <summary>
    /// Start a cluster of only this member from its data, and remove all other members (--force-new-cluster).
    /// </summary>
    public bool ForcesNewCluster { get; init; }

    /// <summary>
    /// With <see cref="ForcesNewCluster"/>, apply the whole log, but remove no member. This lets a tool read the data
    /// of a member that was itself removed.
    /// </summary>
    public bool KeepsMembers { get; init; }

    /// <summary>
    /// A forced cluster begins in this term or a higher one, because the removed members may have reached terms that
    /// this member has not heard of (see <see cref="RestoreClock"/>).
    /// </summary>
    public Term ForcedTermMin { get; init; }

    // Time

    /// <summary>
    /// The time between two ticks, which is also raft's heartbeat interval. All numbers of ticks depend on it.
    /// </summary>
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The number of ticks without a leader before an election. After a failed election, or without
    /// <see cref="PreVote"/>, a random number is used, up to twice this value minus one.
    /// </summary>
    public int ElectionTicks { get; init; } = 10;

    public bool PreVote { get; init; } = true;

    /// <summary>
    /// If true, the member campaigns without waiting an election timeout after its start. With <see cref="PreVote"/>,
    /// this disturbs no leader.
    /// </summary>
    public bool ElectsEarly { get; init; }

    /// <summary>
    /// The maximum time that a proposal waits for a leader, or a read for its confirmation: 5 s for the work plus two
    /// election timeouts, as in etcd. A longer time would only collect calls whose clients have given up.
    /// </summary>
    public TimeSpan RequestTimeout => TimeSpan.FromSeconds(5) + (2 * ElectionTimeout);

    public TimeSpan ElectionTimeout => TickInterval * ElectionTicks;

    /// <summary>The time after which a read is retried if there was no leader.</summary>
    public TimeSpan ReadRetryInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The maximum time that a stopping leader waits for its successor. The whole stop takes at most two seconds (C17).
    /// </summary>
    public TimeSpan TransferOnStopTimeout { get; init; } = TimeSpan.FromMilliseconds(1500);

    /// <summary>The maximum time for a requested transfer of leadership. After it, the caller gets an error.</summary>
    public TimeSpan TransferTimeout => RequestTimeout;

    /// <summary>The time between two attempts to publish the member's name and client URLs.</summary>
    public TimeSpan PublishRetryInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The time that each unit of work in a lane's batch (about one key, see <see cref="WorkMeter"/>) adds to the
    /// election timeout after which the lane counts as stalled. It is several times the cost of handling a key in
    /// memory, and allows for a disk of 50 MB/s.
    /// </summary>
    public TimeSpan StepAllowance { get; init; } = TimeSpan.FromMicroseconds(10);

    // Admission

    /// <summary>
    /// A member that stays this many committed entries behind reports a backlog (<see cref="Vitals"/>). etcd refuses
    /// all writes above this number; here, the <see cref="WriteWindow"/> holds back only the busiest clients.
    /// </summary>
    public ulong CommitApplyGapMax { get; init; } = 5000;

    /// <summary>
    /// The maximum size of a command in bytes (etcd's max-request-bytes). The API refuses larger ones earlier; this
    /// limit protects the log.
    /// </summary>
    public int CommandBytesMax { get; init; } = 1_572_864;

    public EntryLimits Entries { get; init; } = new();

    /// <summary>
    /// The maximum number of proposals that wait for a leader; further ones are refused. The default is enough for the
    /// calls that a busy member gets during an election.
    /// </summary>
    public int HeldProposalsMax { get; init; } = 16_384;

    /// <summary>
    /// The maximum bytes of all proposals that wait for a leader. The followers divide the same amount among them for
    /// forwarded commands.
    /// </summary>
    public long HeldBytesMax { get; init; } = 64L << 20;

    /// <summary>
    /// The maximum number of uncommitted bytes on a leader; further proposals are refused. Limits memory use while
    /// there is no quorum.
    /// </summary>
    public long UncommittedBytesMax { get; init; } = 256L << 20;

    /// <summary>
    /// The maximum bytes of committed entries that a follower has not applied. Above it, the follower accepts no
    /// entries until it has caught up. It also limits the size of the events queued for a stalled Watch lane.
    /// </summary>
    public long BacklogBytesMax { get; init; } = 64L << 20;

    /// <summary>The maximum number of waiting linearizable reads on this member; further ones are refused.</summary>
    public int WaitingReadsMax { get; init; } = 1 << 17;

    /// <summary>
    /// The maximum number of pending read index requests; reads that arrive meanwhile share the next one. Each request
    /// costs a message to and from every member (on a follower two more), however many reads share it. etcd also sends
    /// one at a time.
    /// </summary>
    public int ReadQuestionsMax { get; init; } = 1;

    // Lanes: the maximum number of waiting messages, and of messages in one batch

    /// <summary>
    /// How many messages may wait for the Consensus lane: client calls or groups of them, peer messages and events. It
    /// exceeds the calls that a member can have open, so a full inbox means overload.
    /// </summary>
    public int ConsensusInboxMax { get; init; } = 65_536;

    /// <summary>
    /// The lane handles at most this many messages before it writes and sends the results: a balance between latency
    /// and batching.
    /// </summary>
    public int ConsensusBatchMax { get; init; } = 1_024;

    /// <summary>How many batches of entries may wait for the disk. One sync covers all of them.</summary>
    public int LogInboxMax { get; init; } = 4_096;

    /// <summary>
    /// How many messages may wait for the Apply lane: batches of committed entries, lease calls, and steps of the
    /// compaction sweep.
    /// </summary>
    public int ApplyInboxMax { get; init; } = 16_384;

    /// <summary>
    /// The maximum number of messages in one batch of the Apply lane. A batch needs only one write to the store.
    /// </summary>
    public int ApplyBatchMax { get; init; } = 256;

    /// <summary>
    /// How many messages may wait for the Watch lane: stream requests, credits and commits. The events of a commit that
    /// does not fit are read from the store later.
    /// </summary>
    public int WatchInboxMax { get; init; } = 65_536;

    public int WatchBatchMax { get; init; } = 1_024;

    /// <summary>
    /// How many messages may wait for the Background lane: snapshot parts (limited by their windows) and a few
    /// requests.
    /// </summary>
    public int BackgroundInboxMax { get; init; } = 1_024;

    // Log and store

    public WalOptions Wal { get; init; } = new();

    public MvccOptions Mvcc { get; init; } = new();

    public ApplierOptions Applier { get; init; } = new();

    /// <summary>
    /// The limits of the Watch lane. The member replaces the random generator with one from its own seed.
    /// </summary>
    public WatchLaneOptions Watch { get; init; } = new() { Prng = new Prng(0) };

    /// <summary>
    /// The size of the newest part of the log that may stay even if disk space is low and no follower needs it; at
    /// least half of this size stays, unless <see cref="CatchUpEntries"/> or <see cref="LoneCatchUpEntries"/> keeps
    /// less. So a briefly disconnected member needs no snapshot. <see cref="LogTrimmer"/> keeps more for members that
    /// are behind.
    /// </summary>
    public long CatchUpBytes { get; init; } = 64L << 20;

    /// <summary>
    /// Above this many bytes of entries in memory, a leader unloads even entries that a follower still needs, and reads
    /// them from disk later.
    /// </summary>
    public long LoadedLogBytesMax { get; init; } = 16L << 20;

    /// <summary>See <see cref="Raft.RaftOptions.ChunkEntriesMax"/>.</summary>
    public int LogChunkEntriesMax { get; init; } = 1024;

    /// <summary>The maximum number of bytes of entries on their way to one member.</summary>
    public long InflightBytesMax { get; init; } = 64L << 20;

    /// <summary>
    /// The number of applied entries that the log keeps if the disk has room, as set by the operator. A member that
    /// receives a snapshot still gets all entries after that snapshot. If null, the log keeps what lagging members
    /// need, or <see cref="LoneCatchUpEntries"/> in a cluster of one.
    /// </summary>
    public ulong? CatchUpEntries { get; init; }

    /// <summary>
    /// The default of <see cref="CatchUpEntries"/> in a cluster of one member, where nobody can be absent (etcd's
    /// number). It applies until the log is first compacted; after that the default is zero, because a new member needs
    /// a snapshot anyway.
    /// </summary>
    public ulong LoneCatchUpEntries { get; init; } = 5_000;

    /// <summary>
    /// The log is compacted once it exceeds <see cref="CatchUpEntries"/> by more than this many applied entries.
    /// </summary>
    public ulong CompactLogEvery { get; init; } = 1_000;

    /// <summary>
    /// The time between two flushes of the store. A restart applies the entries after the last flush again.
    /// </summary>
    public TimeSpan FlushInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The store is flushed early after this many applied entries. A restart replays them in about a second.
    /// </summary>
    public ulong FlushAfterEntries { get; init; } = 100_000;

    /// <summary>
    /// The store is flushed early after this many bytes of applied entries, because a restart replays them: with only
    /// <see cref="FlushAfterEntries"/>, 100,000 puts of 10 KB would be a gigabyte. The default is over twice what the
    /// store buffers before it flushes by itself, so it causes few extra flushes.
    /// </summary>
    public long FlushAfterBytes { get; init; } = 128L << 20;

    /// <summary>
    /// Replaces <see cref="FlushAfterBytes"/> for the first flush after the start. It equals eight memtables of the
    /// smallest size.
    /// </summary>
    public long FirstFlushAfterBytes { get; init; } = 32L << 20;

    /// <summary>
    /// The number of versions that one step of the compaction sweep removes between two batches of entries. A step
    /// takes 0.2 to 1 ms, so that puts hardly wait for it.
    /// </summary>
    public int SweepVersionsMax { get; init; } = 256;

    /// <summary>
    /// The pause between two steps of the compaction sweep. With it, removing a million versions takes 17 s, half of
    /// etcd's time, and does not slow calls (measured). Without it the sweep takes one second, but the 99th percentile
    /// of puts is two to three times as high.
    /// </summary>
    public TimeSpan SweepPause { get; init; } = TimeSpan.FromMilliseconds(4);

    /// <summary>
    /// A longer <see cref="SweepPause"/> is split into timers of this length: a timer cannot wait for months, and the
    /// timer of an interrupted pause should not linger for hours.
    /// </summary>
    public static TimeSpan SweepPauseSlice { get; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The number of revisions in one step of a hash, so that snapshots and flushes do not wait long.
    /// </summary>
    public int HashRevisionsMax { get; init; } = 4_096;

    /// <summary>
    /// The maximum bytes of values in one step of a hash. With the largest values, a step limited only by revisions
    /// would take seconds.
    /// </summary>
    public int HashBytesMax { get; init; } = 16 << 20;

    /// <summary>
    /// The maximum number of queued hash requests. Tools ask for one at a time, and each reads the whole store.
    /// </summary>
    public int WaitingHashesMax { get; init; } = 1_024;

    /// <summary>
    /// How often the <see cref="StoreScrub"/> reads the whole store. If null, it runs only after a read has failed.
    /// </summary>
    public TimeSpan? ScrubInterval { get; init; }

    /// <summary>
    /// The bytes that one step of the scrub reads. A small cloud volume delivers them in 30 ms, and each step must open
    /// the store's files anew.
    /// </summary>
    public long ScrubStepBytes { get; init; } = 4L << 20;

    /// <summary>How long a store that a snapshot replaced stays open for calls that were about to read it.</summary>
    public TimeSpan OldStoreGrace { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The maximum number of bytes of entries in one batch of the store. Limits how long the next message waits.
    /// </summary>
    public long ApplyBatchBytesMax { get; init; } = 8L << 20;

    // Leases

    /// <summary>
    /// How long leases keep aging after the leader has become unable to answer renewals. The leader's check that it can
    /// answer takes up to two ticks, and a third tick allows for late ticks. The shortest TTL is at least five
    /// times this duration.
    /// </summary>
    public TimeSpan LeaseClockCreditMax => TickInterval * Math.Max(3, ElectionTicks * 3 / 10);

    /// <summary>
    /// The minimum time between two checks for expired leases. Leases that expire within it share one write of the log.
    /// </summary>
    public TimeSpan LeaseExpiryInterval { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The maximum number of leases revoked at once; the next ones follow when these are applied. So client calls are
    /// still handled if many leases expire together (L10).
    /// </summary>
    public int RevokesAtOnceMax { get; init; } = 1_000;

    /// <summary>The most leases in one checkpoint command (etcd's number).</summary>
    public int LeaseCheckpointsMax { get; init; } = 1_000;

    // Membership

    /// <summary>
    /// Refuse membership changes that would leave too few running members (etcd's strict-reconfig-check).
    /// </summary>
    public bool StrictReconfigCheck { get; init; } = true;

    /// <summary>The maximum number of learners, not counting read replicas.</summary>
    public int LearnersMax { get; init; } = 1;

    public int Priority { get; init; } = LeaderPriority.Default;

    /// <summary>
    /// How long a member that got the leadership by a transfer keeps it, although another member has a higher priority.
    /// </summary>
    public TimeSpan TransferHold { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The maximum number of membership changes that wait for an earlier one; further ones are refused ("too many
    /// requests"). Much more than any client sends at once.
    /// </summary>
    public int MembershipChangesMax { get; init; } = 64;

    /// <summary>
    /// The minimum length of a learner's log for its promotion, in percent of the leader's log (etcd's
    /// readyPercentThreshold).
    /// </summary>
    public int PromotePercent { get; init; } = 90;

    /// <summary>
    /// A learner is promoted automatically only if it lacks at most this many entries (and meets
    /// <see cref="PromotePercent"/>), because as a voter it must keep up with the quorum from the start. A thousand
    /// entries are 0.1 s at 10,000 small writes per second.
    /// </summary>
    public ulong AutoPromoteLagEntriesMax { get; init; } = 1_000;

    // Snapshots

    /// <summary>
    /// The maximum number of snapshots sent at the same time. Each one needs a copy of the store's files.
    /// </summary>
    public int SnapshotSendsMax { get; init; } = 4;

    /// <summary>
    /// The maximum number of store copies for callers of the Snapshot rpc. Each copy keeps old files on disk.
    /// </summary>
    public int StoreCopiesMax { get; init; } = StoreCopiesDefault;

    public const int StoreCopiesDefault = 4;

    /// <summary>
    /// The bytes of one snapshot chunk on a fast link, before compression. Large enough to hide the wait for
    /// acknowledgements, and small enough to resend cheaply. With its last record, a chunk usually fits
    /// into a pooled array of 512 KiB.
    /// </summary>
    public int SnapshotChunkBytes { get; init; } = 480 * 1024;

    /// <summary>
    /// The maximum bytes of a snapshot chunk; a longer record continues in the next chunk.
    /// </summary>
    public int SnapshotChunkBytesMax { get; init; } = (16 << 20) - PeerCodec.AroundOneEntryBytesMax;

    /// <summary>
    /// The maximum number of unacknowledged chunks to one member. 4 MiB is enough for a delay of 100 ms at 40 MB/s, and
    /// does not overload a slow disk.
    /// </summary>
    public int SnapshotWindowChunks { get; init; } = 8;

    /// <summary>Unacknowledged chunks are sent again after this time without an acknowledgement.</summary>
    public TimeSpan SnapshotResendInterval { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The time after a failed snapshot before the same member gets another one. Otherwise a member with a full disk
    /// would get one with every heartbeat.
    /// </summary>
    public TimeSpan SnapshotRetryInterval { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// A snapshot transfer without progress for this long is stalled, and any other transfer may evict it.
    /// </summary>
    public TimeSpan SnapshotStallTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// The time without progress after which sender and receiver abandon a snapshot transfer. It is longer than the
    /// restart of a network switch or a VPN. Meanwhile the leader's copy of its store keeps old files on disk.
    /// </summary>
    public TimeSpan SnapshotResumeTimeout { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// How long the chunks of a snapshot may wait in queues, and so delay other messages on a slow link. With less than
    /// half a heartbeat interval, the pauses of a busy machine would slow the transfer down.
    /// </summary>
    public TimeSpan SnapshotQueueDelay => TickInterval / 2;

    internal WatchLaneOptions WatchWith(Prng prng) => Watch with { Prng = prng };

    public string MemberDirectory => DataDirectory + "/member";

    /// <summary>
    /// The path of a file that exists if the leader has found that this member's data differs from the voters', while
    /// this member had no vote.
    /// </summary>
    public string DiffersMarker => MemberDirectory + "/differs";

    /// <summary>
    /// The path of a file that exists while this member is a read replica. It is a hint for a restore, which cannot
    /// open the store: that may be damaged or in use.
    /// </summary>
    public string ReadReplicaMarker => MemberDirectory + "/read-replica";

    /// <summary>The directory of the log. Set it to put the log on a disk of its own.</summary>
    public string WalDirectory
    {
        get => field ?? MemberDirectory + "/wal";
        init;
    }

    public string StoreDirectory
    {
        get => field ?? MemberDirectory + "/snap";
        init;
    }

    internal void Validate()
    {
        Check.That(DataDirectory.Length > 0, "DataDirectory is not empty");
        Check.That(
            TickInterval > TimeSpan.Zero && ElectionTicks > 1,
            "TickInterval is positive, and an election timeout has at least two ticks"
        );
        Check.That(
            CommandBytesMax > 0
                && HeldProposalsMax > 0
                && WaitingReadsMax > 0
                && ReadQuestionsMax > 0
                && WaitingHashesMax > 0,
            "the limits for proposals and reads are positive"
        );
        Check.That(
            SnapshotChunkBytes > 0
                && SnapshotChunkBytesMax >= SnapshotChunkBytes
                && SnapshotWindowChunks > 0
                && SnapshotSendsMax > 0
                && StoreCopiesMax > 0,
            "the limits for snapshots are positive"
        );
        Check.That(
            2 * SnapshotChunkBytes <= ChunkCompression.PlainBytesMax,
            "a member accepts the longest compressed chunk"
        );
        Check.That(
            SweepVersionsMax > 0 && HashRevisionsMax > 0 && HashBytesMax > 0 && RevokesAtOnceMax > 0,
            "the limits for one step of work are positive"
        );
        Check.That(PublishRetryInterval > TimeSpan.Zero, "PublishRetryInterval is positive");
        Check.That(SweepPause >= TimeSpan.Zero, "SweepPause is not negative");
    }
}
