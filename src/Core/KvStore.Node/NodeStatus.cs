using System.Linq;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The status of the member after the last batch of its Consensus lane. Immutable and consistent. Any thread may read
/// it; the lane replaces it after each batch with changes.
/// </summary>
public sealed record NodeStatus
{
    public required ClusterId Cluster { get; init; }

    public required MemberId Self { get; init; }

    public NodeRole Role { get; init; }

    /// <summary>The current leader, or none.</summary>
    public MemberId Leader { get; init; }

    public Term Term { get; init; }

    public LogIndex LastIndex { get; init; }

    /// <summary>The term of the entry at <see cref="LastIndex"/>.</summary>
    public Term LastTerm { get; init; }

    public LogIndex CommitIndex { get; init; }

    /// <inheritdoc cref="RaftCore.CommitTerm"/>
    public (LogIndex First, Term Term) CommitTerm { get; init; }

    public LogIndex AppliedIndex { get; init; }

    /// <summary>The members, sorted by id, as of <see cref="AppliedIndex"/>.</summary>
    public IReadOnlyCollection<Member> Members { get; init; } = [];

    /// <summary>The removed members. Their ids are never used again (C2).</summary>
    public IReadOnlyCollection<MemberId> RemovedMembers { get; init; } = [];

    /// <summary>
    /// The cluster's history ID as found in the applied log, or 0. That random ID is new after each founding, restore
    /// or --force-new-cluster. Not every log has one, so prefer <see cref="IdentityRecord.History"/>.
    /// </summary>
    public ulong History { get; init; }

    /// <summary>The version that all members support, as set by the leader. Empty until then.</summary>
    public string ClusterVersion { get; init; } = "";

    /// <summary>The target version of a downgrade; empty if there is none.</summary>
    public string DowngradeTarget { get; init; } = "";

    /// <summary>
    /// When this member learned of the current leader, on the clock of the ticks. It decides whether a timeout is
    /// reported as "possibly due to previous leader failure".
    /// </summary>
    public Instant LeaderSince { get; init; }

    /// <summary>
    /// When the last leader was lost, on the clock of the ticks. Null while there is a leader, and before the first
    /// one.
    /// </summary>
    public Instant? LeaderLostAt { get; init; }

    /// <summary>On a leader: the progress of the members at the last tick. Empty on other members.</summary>
    public IReadOnlyList<PeerStatus> Peers { get; init; } = [];

    /// <summary>
    /// The progress of lagging members: a leader has all reports, and a lagging member its own. A member that has
    /// caught up stays listed briefly, with <see cref="CatchUpStage.Done"/>.
    /// </summary>
    public IReadOnlyList<CatchUp> CatchUpReports { get; init; } = [];

    public IEnumerable<CatchUp> CatchingUp => CatchUpReports.Where(static report => report.Stage != CatchUpStage.Done);

    /// <summary>True if entries or a vote wait for a sync of the log.</summary>
    public bool IsPersisting { get; init; }

    /// <inheritdoc cref="RaftCore.HealthOfOthers"/>
    public MemberHealth HealthOfOthers { get; init; }

    /// <summary>True if a received snapshot is about to replace the store.</summary>
    public bool IsInstalling { get; init; }

    /// <summary>
    /// True if the log contains the member's name, its client URLs and the cluster version. The member may then report
    /// that it is ready.
    /// </summary>
    public bool IsPublished { get; init; }

    /// <summary>
    /// True if this member was removed from the cluster. The process continues to answer for a moment and then ends.
    /// </summary>
    public bool IsRemoved { get; init; }

    /// <summary>
    /// True if this member was removed while it was the leader, and the other members may still need its vote
    /// (RAFT-16).
    /// </summary>
    public bool IsLeaving { get; init; }

    /// <summary>True if the member refuses new calls.</summary>
    public bool IsStopping { get; init; }

    /// <summary>
    /// The reason why this member has stopped taking part in raft, or null. Its log contradicts entries that it once
    /// acknowledged (R10).
    /// </summary>
    public string? Quarantine { get; init; }

    /// <summary>True if the member has applied all of its log that it can without its peers.</summary>
    public bool HasReplayed => AppliedIndex >= CommitIndex || IsRemoved || Quarantine is not null;

    public Member? Find(MemberId id) => Members.FirstOrDefault(member => member.Id == id);

    /// <summary>The member's name, or else its ID.</summary>
    public string NameOf(MemberId id) => Find(id) is { IsStarted: true } member ? member.Name : id.ToString();

    /// <summary>
    /// True if this is the only member, and it has applied all that is committed (N-9). Every view that is opened from
    /// now on is then recent enough for a linearizable read that has already arrived, without
    /// <see cref="NodeRequest.ReadIndex"/>.
    /// </summary>
    public bool AnswersAlone { get; init; }

    /// <summary>True if this member is a read replica: a learner that serves every call.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>Why this non-voting member has stopped serving; null if it has not.</summary>
    public Suspension? Suspension { get; init; }

    public NodeCounters Counters { get; init; }

    public bool IsLeader => Role == NodeRole.Leader;

    public bool IsLearner => Role == NodeRole.Learner;

    /// <summary>
    /// True if the applied member list has this member as a voter. False for a joining member until it has applied the
    /// entry that adds it.
    /// </summary>
    public bool IsVoter => Members.Any(member => member.Id == Self && !member.IsLearner);

    /// <summary>True for a learner that is not a read replica. As in etcd, it refuses most calls.</summary>
    public bool IsPlainLearner => IsLearner && !IsReadReplica;

    public bool HasLeader => !Leader.IsNone;

    /// <summary>
    /// The term for the headers of responses. Clients such as Patroni remember the highest term of a cluster ID, and
    /// reject all lower ones. So until a cluster has admitted this process, it shows a term that every cluster has had.
    /// </summary>
    public Term HeaderTerm => HasHadLeader ? Term : FoundingLog.Term;

    /// <summary>
    /// The term for the call Status. Until a cluster has admitted this process, it is the term of the last entry, by
    /// which an operator finds the newest survivor. A restored member's own term comes from the clock.
    /// </summary>
    public Term StatusTerm => HasHadLeader ? Term : LastTerm;

    private bool HasHadLeader => HasLeader || LeaderLostAt is not null;
}

public enum NodeRole
{
    Follower = 0,
    Candidate,
    Leader,
    Learner,
}

/// <summary>Counters of the Consensus lane since the start, for metrics.</summary>
public readonly record struct NodeCounters
{
    /// <summary>
    /// The number of proposals that raft accepted. This counts calls, while etcd_server_proposals_committed_total
    /// counts entries.
    /// </summary>
    public long ProposalsAccepted { get; init; }

    /// <summary>The number of proposals that were refused or expired before raft accepted them.</summary>
    public long ProposalsFailed { get; init; }

    /// <summary>The number of proposals that wait for a leader now.</summary>
    public int ProposalsHeld { get; init; }

    /// <summary>How often a leader has become known since the start, including the first one.</summary>
    public long LeaderChanges { get; init; }

    /// <summary>The number of linearizable reads that ended with an error.</summary>
    public long ReadsFailed { get; init; }

    /// <summary>The number of linearizable reads that a quorum did not confirm within the request timeout.</summary>
    public long ReadsTimedOut { get; init; }

    /// <summary>
    /// The number of ticks on a leader that came more than two intervals after the previous one. Its heartbeats were
    /// sent late.
    /// </summary>
    public long HeartbeatsLate { get; init; }

    /// <summary>The time between the last late heartbeat and the heartbeat before it.</summary>
    public TimeSpan LateHeartbeatGap { get; init; }
}

/// <summary>
/// The applied state without the key space, for other threads. It is replaced as a whole after each commit.
/// </summary>
/// <param name="Alarms">The active alarms.</param>
/// <param name="RetainedBytes">
/// The size of all stored pairs, including old versions that no compaction has removed.
/// </param>
/// <param name="Leases">
/// The number of leases. They count toward the quota, or a client that leaks them would never reach it.
/// </param>
public sealed record AppliedStatus(IReadOnlyList<Alarm> Alarms, long RetainedBytes, int Leases)
{
    /// <summary>
    /// The size of the database, as published in metrics, used in alerts and compared with the quota. It is not the
    /// size of the files: they are compressed, and they keep removed records until a merge. With a quota on the files,
    /// writes would be refused for reasons that clients cannot see. Never zero, because clients divide by it.
    /// </summary>
    public long DatabaseBytes => Math.Max(RetainedBytes + (Leases * Quota.LeaseGrantCostBytes), 1);

    /// <summary>The table of <see cref="Alarms"/>, which also knows who has raised them.</summary>
    public AlarmTable AlarmTable { get; init; } = AlarmTable.Empty;

    public SettingTable Settings { get; init; } = SettingTable.Empty;

    /// <summary>The number of operations since the store was opened; for metrics.</summary>
    public ApplyCounts Counts { get; init; }

    /// <inheritdoc cref="Platform.IOrderedStore.BytesPerSecondMax"/>
    public long? BytesPerSecondMax { get; init; }

    public Mvcc.IndexMemory Index { get; init; }

    /// <summary>The memory that the leases take.</summary>
    public long LeaseBytes { get; init; }

    /// <summary>See <see cref="Lessor.LargestKeyBytes"/>.</summary>
    public long LargestLeaseBytes { get; init; }

    public System.Collections.Immutable.ImmutableArray<StateMark> Marks { get; init; } = [];

    /// <inheritdoc cref="Applier.Digest"/>
    public System.Collections.Immutable.ImmutableArray<DigestPoint> Digest { get; init; } = [];

    public bool IsNamedCorrupt(MemberId member) => AlarmTable.Names(Alarms, member);

    /// <summary>
    /// True if a CORRUPT alarm casts doubt on the member's data, so it must not pass that data on
    /// (<see cref="AlarmTable.Suspects"/>).
    /// </summary>
    public bool IsSuspected(MemberId member) => AlarmTable.Suspects(Alarms, member);
}
