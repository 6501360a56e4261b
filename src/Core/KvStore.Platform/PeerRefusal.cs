namespace KvStore.Platform;

/// <summary>
/// Why a member refuses a peer's connection. The numbers are on the wire, and a released one never changes its meaning.
/// </summary>
public enum PeerRefusal
{
    /// <summary>The connection is accepted.</summary>
    None = 0,

    /// <summary>
    /// A reason that says nothing about the peer's cluster or data, or one that only a later release knows.
    /// </summary>
    Other = 1,

    /// <summary>The two members have different cluster IDs.</summary>
    OtherCluster = 2,

    /// <summary>The peer has dialled another member of the cluster than it meant to.</summary>
    OtherMember = 3,

    /// <summary>The two members were not founded or restored together.</summary>
    OtherHistory = 4,

    /// <summary>
    /// The peer's data directory is not the one that it ran with before, is an older copy, or has a branched log.
    /// </summary>
    WrongDirectory = 5,

    /// <summary>The peer's own cluster has removed the peer.</summary>
    Removed = 6,

    /// <summary>
    /// The member has left the peer's cluster and gone on alone, by `member recover` or --force-new-cluster. The peer's
    /// cluster may still work.
    /// </summary>
    LeftBehind = 7,
}
