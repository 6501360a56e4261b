namespace KvStore.Raft;

/// <summary>
/// Whether a member gets its work done. Raft does not measure this: its caller does, and followers tell their leader.
/// It affects who leads (RAFT-19) and where clients go, never what is committed. The numbers are on the wire.
/// </summary>
public enum MemberHealth : byte
{
    Healthy = 0,

    /// <summary>Its work is late, or was so a moment ago. It leads only if no fit member does.</summary>
    Slow = 1,

    /// <summary>
    /// Its log or its state machine has made no progress for an election timeout. It votes, but does not become the
    /// leader.
    /// </summary>
    Sick = 2,
}
