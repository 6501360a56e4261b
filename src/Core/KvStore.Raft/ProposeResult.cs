namespace KvStore.Raft;

/// <summary>
/// The result of a proposal. "Accepted" and "forwarded" do not guarantee success; only the applied entry does (R16).
/// </summary>
public enum ProposeResult
{
    /// <summary>The proposal is in this leader's log.</summary>
    Accepted = 0,

    Forwarded = 1,

    /// <summary>No leader is known, or the proposal must not be forwarded. The caller may retry.</summary>
    NoLeader = 2,

    /// <summary>There are too many uncommitted bytes. The caller may retry.</summary>
    Overloaded = 3,

    /// <summary>Leadership is being transferred. The caller may retry.</summary>
    Transferring = 4,

    /// <summary>
    /// An earlier membership change is not applied yet, or the leader has not committed an entry in its term (R14). The
    /// caller may retry.
    /// </summary>
    MembershipChangePending = 5,

    InvalidMembershipChange = 6,
}
