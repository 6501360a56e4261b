using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// A message between members. <see cref="RaftMessageKind"/> documents its fields; unused ones are zero. Immutable,
/// including the entries: it may be kept, sent late or sent twice.
/// </summary>
public readonly record struct RaftMessage
{
    public required RaftMessageKind Kind { get; init; }

    public required MemberId From { get; init; }

    public required MemberId To { get; init; }

    public Term Term { get; init; }

    public LogIndex Index { get; init; }

    public Term LogTerm { get; init; }

    public LogIndex Commit { get; init; }

    public Term CommitTerm { get; init; }

    public ReadOnlyMemory<LogEntry> Entries { get; init; }

    public bool Reject { get; init; }

    public LogIndex HintIndex { get; init; }

    public ReadToken Token { get; init; }

    public bool Force { get; init; }

    public MemberId Target { get; init; }

    public MemberHealth Health { get; init; }

    public bool IsFull { get; init; }

    /// <summary>True if the message may be sent only after the state that it reports is on disk.</summary>
    /// <remarks>
    /// A pre-vote rejection waits too, because it spreads the sender's term. Sent by a candidate whose disk hangs, it
    /// would only abort the other members' election.
    /// </remarks>
    public bool PromisesDurability =>
        Kind is RaftMessageKind.Vote or RaftMessageKind.VoteResponse or RaftMessageKind.AppendResponse
        || (Kind == RaftMessageKind.PreVoteResponse && Reject);

    /// <summary>
    /// True if the message is small and urgent enough for the control channel. Commit is not, because it must not
    /// overtake its entries.
    /// </summary>
    public bool IsControl =>
        Kind
            is not (
                RaftMessageKind.Append
                or RaftMessageKind.Commit
                or RaftMessageKind.AppendResponse
                or RaftMessageKind.Propose
            );
}

/// <summary>The kind of a message between members. The numbers are on the wire.</summary>
public enum RaftMessageKind : byte
{
    None = 0,

    /// <summary>
    /// Asks for a vote in Term without entering that term. The sender's log ends at (Index, LogTerm); the last entry
    /// that it knows to be committed is (Commit, CommitTerm).
    /// </summary>
    PreVote = 1,

    /// <summary>
    /// If granted, Term is the requested term; if rejected, the term of the sender. A rejection also reports the last
    /// entry that the sender knows to be committed: (Index, LogTerm).
    /// </summary>
    PreVoteResponse = 2,

    /// <summary>
    /// Asks for a vote in Term. The sender's log ends at (Index, LogTerm); the last entry that it knows to be committed
    /// is (Commit, CommitTerm). Force: the leader itself requested this election.
    /// </summary>
    Vote = 3,

    /// <summary>A rejection reports the last entry that the sender knows to be committed: (Index, LogTerm).</summary>
    VoteResponse = 4,

    /// <summary>
    /// Entries to append after (Index, LogTerm); Commit is the leader's commit index. Without entries it only asks for
    /// an answer.
    /// </summary>
    Append = 5,

    /// <summary>
    /// Accepted: the log matches the leader's up to Index, on disk. Rejected: the entry at Index does not match;
    /// (HintIndex, LogTerm) is the last entry that may match.
    /// </summary>
    AppendResponse = 6,

    /// <summary>
    /// The leader's heartbeat. Its Commit is never above the index that the receiver has acknowledged. Token identifies
    /// the heartbeat round. HintIndex carries <see cref="RaftCore.NeededFrom"/>, and Health carries the receiver's
    /// <see cref="RaftCore.HealthOfOthers"/>.
    /// </summary>
    Heartbeat = 7,

    /// <summary>
    /// Answers a heartbeat, with its Token and the sender's Commit and Health. IsFull: the sender accepts no appends
    /// now.
    /// </summary>
    HeartbeatResponse = 8,

    /// <summary>
    /// The leader transfers its leadership: the receiver stands for election at once if its log reaches Index.
    /// </summary>
    TimeoutNow = 9,

    /// <summary>
    /// Entries (kind and data) that a follower forwards to the leader. Term is zero, because any leader may append them
    /// (R15). If LogTerm is set, only the leader of that term may (RAFT-21).
    /// </summary>
    Propose = 10,

    /// <summary>
    /// A follower asks for a read index. Term is zero, because any leader may answer. LogTerm is the sender's term
    /// (RAFT-24), or zero.
    /// </summary>
    ReadIndex = 11,

    /// <summary>
    /// The read index for the request that Token identifies. LogTerm is the term of that committed entry, or zero.
    /// </summary>
    ReadIndexResponse = 12,

    /// <summary>A follower asks the leader to transfer leadership to Target. It has no term.</summary>
    TransferLeadership = 13,

    /// <summary>
    /// The entry (Index, LogTerm) and all earlier ones are committed. There is no answer: the next append or heartbeat
    /// replaces a lost message.
    /// </summary>
    Commit = 14,
}
