namespace KvStore.Raft;

/// <summary>
/// Whether a member gets its work done in time. The caller of raft measures this, and followers report it to their
/// leader. It affects who leads (RAFT-19) and where clients go, never what is committed. The numbers are on the wire.
/// </summary>
public enum MemberHealth : byte
{
    Healthy = 0,

    /// <summary>
    /// The member's work is late, or was late a moment ago, or its data is wrong. It leads only if no healthy member
    /// does.
    /// </summary>
    Slow = 1,

    /// <summary>
    /// The member's log or state machine has made no progress for an election timeout. It votes, but does not become
    /// the leader.
    /// </summary>
    Sick = 2,
}
