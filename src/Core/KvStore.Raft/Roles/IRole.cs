using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// The behaviour that differs between follower, candidate and leader. <see cref="RaftCore"/> contains the common part.
/// </summary>
internal interface IRole
{
    void Tick();

    /// <summary>
    /// Handles a valid message of this term, or one without a term. Vote requests are answered before this.
    /// </summary>
    void Step(in RaftMessage message);

    ProposeResult Propose(LogEntryKind kind, ReadOnlyMemory<byte> data, bool leaderOnly);

    bool RequestRead(ulong context);

    bool TransferLeadership(MemberId to);

    /// <summary>Called when more entries, or a vote, have reached the disk.</summary>
    void OnPersisted();

    /// <summary>Called before a Ready is taken. Sends the messages that became due since the last call.</summary>
    void Flush();

    /// <summary>Called when this member gets another role or another leader.</summary>
    void Leave();
}

public enum RaftRole
{
    Follower = 0,

    /// <summary>Asks whether it would be elected, without raising its term.</summary>
    PreCandidate = 1,
    Candidate = 2,
    Leader = 3,
}
