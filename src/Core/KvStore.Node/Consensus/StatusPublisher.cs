using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Publishes the status of the Consensus lane for other threads. Only the lane writes it, after each batch.
/// </summary>
internal sealed class StatusPublisher
{
    private readonly List<PeerStatus> _peerBuffer = [];
    private Instant _leaderSince;
    private MemberId _leader;
    private long _leaderChanges;
    private volatile NodeStatus _status;

    public StatusPublisher(ClusterId cluster, MemberId self)
    {
        Self = self;
        _status = new NodeStatus { Cluster = cluster, Self = self };
    }

    public MemberId Self { get; }

    public bool IsRemoved { get; set; }

    public Suspension? Suspension { get; set; }

    public long ReadsFailed { get; set; }

    public long ReadsTimedOut { get; set; }

    public long HeartbeatsLate { get; set; }

    public TimeSpan LateHeartbeatGap { get; set; }

    /// <summary>The progress of each member at the last tick. Empty unless this member leads.</summary>
    public IReadOnlyList<PeerStatus> Peers { get; private set; } = [];

    public IReadOnlyList<CatchUp> CatchUps { get; set; } = [];

    /// <summary>Any thread may read this.</summary>
    public NodeStatus Status => _status;

    public void OnLeaderChanged(MemberId leader, Instant now)
    {
        if (leader == _leader)
            return;
        _leader = leader;
        _leaderSince = now;
        // As in etcd, the loss of a leader does not count. Otherwise each election would count twice.
        if (!leader.IsNone)
            _leaderChanges++;
    }

    /// <summary>
    /// Copies the peers' progress from raft. Once per tick is enough, because no read or write depends on it.
    /// </summary>
    public void OnTick(RaftCore raft)
    {
        _peerBuffer.Clear();
        raft.CopyPeersTo(_peerBuffer);
        Peers = _peerBuffer.Count == 0 ? [] : [.. _peerBuffer];
    }

    public void Publish(RaftCore raft, ClusterState cluster, Admission admission, bool isPublished)
    {
        // Update the peers of a new leader at once. Otherwise they would look dead until the next tick.
        if (raft.Role == RaftRole.Leader && Peers.Count == 0)
            OnTick(raft);
        var before = _status;
        var status = before with
        {
            Role = RoleOf(raft),
            Leader = raft.Leader,
            Term = raft.Term,
            LastIndex = raft.LastIndex,
            LastTerm = raft.TermAt(raft.LastIndex) ?? Term.Zero,
            CommitIndex = raft.CommitIndex,
            CommitTerm = raft.CommitTerm,
            AppliedIndex = raft.AppliedIndex,
            Members = cluster.Members.Members,
            RemovedMembers = cluster.Members.Removed,
            History = cluster.History,
            ClusterVersion = cluster.Version,
            DowngradeTarget = cluster.DowngradeTarget,
            LeaderSince = _leaderSince,
            LeaderLostAt = _leader.IsNone && _leaderChanges > 0 ? _leaderSince : null,
            Peers = Peers,
            CatchUpReports = CatchUps,
            IsPersisting = raft.IsPersisting,
            HealthOfOthers = raft.HealthOfOthers,
            IsInstalling = raft.Installing is not null,
            IsPublished = isPublished,
            IsRemoved = IsRemoved,
            IsLeaving = raft.IsLeaving,
            IsStopping = admission.Closed is not null,
            Quarantine = raft.Quarantine,
            IsReadReplica = raft.Membership.IsLearner(Self) && cluster.Members.Find(Self) is { IsReadReplica: true },
            Suspension = Suspension,
            AnswersAlone = admission.Closed is null && AnswersAlone(raft, cluster),
            Counters = new NodeCounters
            {
                ProposalsAccepted = admission.Accepted,
                ProposalsFailed = admission.Failed,
                ProposalsHeld = admission.Held,
                LeaderChanges = _leaderChanges,
                ReadsFailed = ReadsFailed,
                ReadsTimedOut = ReadsTimedOut,
                HeartbeatsLate = HeartbeatsLate,
                LateHeartbeatGap = LateHeartbeatGap,
            },
        };
        _status = status;
    }

    /// <summary>
    /// True if a linearizable read needs no read index (N-9): raft would confirm it at once, and that index is applied.
    /// A committed entry of this term proves that the commit index covers earlier terms. A learner counts as another
    /// member, because it may learn of its promotion before the leader does.
    /// </summary>
    private static bool AnswersAlone(RaftCore raft, ClusterState cluster) =>
        raft.Role == RaftRole.Leader
        && cluster.Members.Members.Count == 1
        && cluster.Members.Find(raft.Leader) is not null
        && !raft.Membership.IsJoint
        && raft.AppliedIndex == raft.CommitIndex
        && raft.TermAt(raft.CommitIndex) == raft.Term;

    private NodeRole RoleOf(RaftCore raft)
    {
        if (raft.Membership.IsLearner(Self))
            return NodeRole.Learner;
        return raft.Role switch
        {
            RaftRole.Leader => NodeRole.Leader,
            RaftRole.Follower => NodeRole.Follower,
            _ => NodeRole.Candidate,
        };
    }
}
