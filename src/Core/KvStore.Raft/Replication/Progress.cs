using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>The leader's knowledge of one member (including itself), and how it may send to it.</summary>
/// <remarks>
/// Match &lt; Next always. Everything up to Match is on the peer's disk and equal to the leader's log (RAFT-8).
/// <code>
///            accepted                          log too short for Next
///   Probe ------------------> Replicate   Probe ------------------> Snapshot
///     ^   rejected, unreachable   |         ^    sent (or failed)       |
///     +---------------------------+         +--------------------------+
/// </code>
/// Probe: one message, then wait for its answer or a heartbeat's. Replicate: as many as the window allows. Snapshot: no
/// messages.
/// </remarks>
internal sealed class Progress(MemberId member, LogIndex next, Inflights inflights)
{
    /// <summary>
    /// A peer that is silent for more than this many ticks may be frozen, because it should answer a heartbeat every
    /// tick.
    /// </summary>
    private const int SilentTicksMax = 3;

    private bool _probeSent;
    private bool _mustSend = true;
    private bool _wasActive;
    private int _silentTicks;

    // Entries for the peer are being read from disk. If the state changes meanwhile, they do not count as sent.
    private bool _awaitsDisk;
    private bool _isDiskOutdated;

    public MemberId Member { get; } = member;

    public bool IsLearner { get; set; }

    public LogIndex Match { get; private set; }

    public LogIndex Next { get; private set; } = next;

    /// <summary>The commit index that the peer will know if no message is lost.</summary>
    public LogIndex CommitSent { get; private set; }

    /// <summary>The commit index that the peer has reported.</summary>
    public LogIndex CommitKnown { get; private set; }

    public ReplicationState State { get; private set; }

    /// <summary>True if the peer has sent a message since the leader last checked its quorum.</summary>
    public bool IsActive { get; private set; } = true;

    /// <summary>
    /// True if the peer has sent a message in this or the previous check-quorum interval. Early in an interval, even a
    /// healthy peer may not have sent anything.
    /// </summary>
    public bool IsAlive => IsActive || _wasActive;

    /// <summary>The health that the peer last reported.</summary>
    public MemberHealth Health { get; private set; }

    /// <summary>True if the peer last reported that it accepts no entries.</summary>
    public bool IsFull { get; private set; }

    public bool IsWorking => IsAlive && Health != MemberHealth.Sick;

    /// <summary>True if the peer is not sick and has answered within the last few ticks.</summary>
    public bool IsPrompt => IsWorking && _silentTicks <= SilentTicksMax;

    /// <summary>The latest heartbeat round that the peer has answered.</summary>
    public ulong RoundAnswered { get; private set; }

    public Inflights Inflights { get; } = inflights;

    public PeerStatus Status =>
        new(Member, IsLearner, State, Match, Next, IsWorking, Inflights.Count, Inflights.Bytes)
        {
            IsPrompt = IsPrompt,
            Health = Health,
        };

    public bool IsPaused =>
        IsFull
        || _awaitsDisk
        || State switch
        {
            ReplicationState.Probe => _probeSent,
            ReplicationState.Replicate => Inflights.IsFull && !_mustSend,
            _ => true,
        };

    /// <summary>True if the peer must get an append now, even an empty one, because earlier ones may be lost.</summary>
    public bool MustSend => _mustSend;

    /// <summary>
    /// True if a probe for <see cref="Next"/> has no answer yet. Its entries may still be on their way.
    /// </summary>
    public bool IsProbeOpen { get; private set; }

    public bool NeedsMessage(LogIndex last, LogIndex committed) =>
        _mustSend || Next <= last || CommitSent < LogIndex.Min(committed, Next.Previous);

    /// <summary>
    /// True if the peer was sent all entries and no message that needs an answer is due. Then a Commit message, which
    /// needs no answer, is enough.
    /// </summary>
    public bool NeedsOnlyCommit(LogIndex last) => State == ReplicationState.Replicate && !_mustSend && Next > last;

    public void CommitWasSent(LogIndex committed) => CommitSent = committed;

    /// <summary>Updates this member's own progress: only entries on its own disk count (RAFT-4).</summary>
    public void OwnLogPersisted(LogIndex persisted)
    {
        Match = LogIndex.Max(Match, persisted);
        Next = LogIndex.Max(Next, Match.Next);
    }

    public void Heard()
    {
        IsActive = true;
        _silentTicks = 0;
    }

    public void Tick() => _silentTicks = Math.Min(_silentTicks, SilentTicksMax) + 1;

    public void Reported(MemberHealth health, bool isFull)
    {
        Health = health;
        IsFull = isFull;
    }

    public void QuorumChecked(bool isSelf)
    {
        _wasActive = IsActive;
        IsActive = isSelf;
    }

    public void AnsweredOwnRound(ulong round) => RoundAnswered = round;

    public void Sent(LogIndex last, long bytes, LogIndex committed)
    {
        _mustSend = false;
        if (State == ReplicationState.Probe)
            _probeSent = IsProbeOpen = true;
        else if (last >= Next)
            Inflights.Add(last, bytes);
        if (State == ReplicationState.Replicate)
            Next = last.Next;
        CommitSent = LogIndex.Max(CommitSent, LogIndex.Min(committed, last));
    }

    public void AwaitDisk()
    {
        _awaitsDisk = true;
        _isDiskOutdated = false;
    }

    public void SentFromDisk(ReadOnlySpan<(LogIndex Last, long Bytes)> sent, LogIndex committed)
    {
        _awaitsDisk = false;
        foreach (var (last, bytes) in sent)
        {
            // Skip appends that were read before the peer's state changed, or that it has already acknowledged.
            if (!_isDiskOutdated && last >= Next)
                Sent(last, bytes, committed);
        }
    }

    /// <summary>Handles an accepted append. True if <see cref="Match"/> advanced.</summary>
    public bool Accepted(LogIndex index, LogIndex firstIndex)
    {
        var isNews = index > Match;
        Match = LogIndex.Max(Match, index);
        Next = LogIndex.Max(Next, Match.Next);
        switch (State)
        {
            case ReplicationState.Probe when index.Next >= firstIndex && index >= Match:
                Become(ReplicationState.Replicate);
                break;
            case ReplicationState.Snapshot when Match.Next >= firstIndex:
                Become(ReplicationState.Replicate);
                break;
            case ReplicationState.Replicate:
                Inflights.FreeUpTo(index);
                break;
        }

        return isNews;
    }

    /// <summary>
    /// Handles a rejected append, unless the answer is outdated. <paramref name="agreement"/> is the last index at
    /// which the logs may match.
    /// </summary>
    public void Rejected(LogIndex index, LogIndex agreement)
    {
        if (State == ReplicationState.Snapshot || index <= Match)
            return;
        if (State == ReplicationState.Replicate)
        {
            Become(ReplicationState.Probe);
            return;
        }

        if (index.Next != Next)
            return;
        Next = LogIndex.Max(LogIndex.Min(index, agreement.Next), Match.Next);
        _probeSent = IsProbeOpen = false;
        _mustSend = true;
    }

    /// <summary>
    /// Handles a heartbeat response. The peer is alive, so replication resumes even if an append was lost.
    /// </summary>
    public void HeartbeatAnswered(ulong round, LogIndex commit, LogIndex last)
    {
        CommitKnown = LogIndex.Max(CommitKnown, commit);
        RoundAnswered = Math.Max(RoundAnswered, round);
        _probeSent = false;
        if (State == ReplicationState.Probe || Match < last)
            _mustSend = true;
    }

    public void Unreachable()
    {
        if (State == ReplicationState.Replicate)
            Become(ReplicationState.Probe);
    }

    public void SnapshotNeeded() => Become(ReplicationState.Snapshot);

    public void SnapshotSent(LogIndex index, bool delivered)
    {
        if (State != ReplicationState.Snapshot)
            return;
        Become(ReplicationState.Probe);
        if (delivered)
            Next = LogIndex.Max(index.Next, Next);
        // Pause the probe until the peer sends a message: after a delivery, it answers once it has installed the
        // snapshot; after a failure, this delays the retry.
        _probeSent = true;
        _mustSend = true;
    }

    private void Become(ReplicationState state)
    {
        State = state;
        _isDiskOutdated = true;
        _probeSent = IsProbeOpen = false;
        _mustSend = true;
        Inflights.Clear();
        Next = Match.Next;
        CommitSent = LogIndex.Min(CommitSent, Match);
    }
}

/// <summary>
/// The replication status of a peer, as the leader knows it. <c>RecentlyActive</c> is false for a sick peer (one whose
/// log or state machine is stalled), even if the peer answers.
/// </summary>
public readonly record struct PeerStatus(
    MemberId Member,
    bool IsLearner,
    ReplicationState State,
    LogIndex Match,
    LogIndex Next,
    bool RecentlyActive,
    int InflightMessages,
    long InflightBytes
)
{
    /// <summary>True if the peer is not sick and has answered within the last few ticks.</summary>
    public bool IsPrompt { get; init; }

    /// <summary>The health that the peer last reported.</summary>
    public MemberHealth Health { get; init; }
}

public enum ReplicationState
{
    /// <summary>The last matching entry is not known yet: one message at a time.</summary>
    Probe = 0,

    /// <summary>The logs match: messages are sent without waiting for answers.</summary>
    Replicate = 1,

    /// <summary>
    /// The peer needs entries that were removed from the log: it gets a snapshot first, and no messages until then.
    /// </summary>
    Snapshot = 2,
}
