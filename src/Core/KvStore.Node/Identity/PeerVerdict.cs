namespace KvStore.Node;

public enum PeerVerdict
{
    Admitted = 0,

    /// <summary>
    /// One of the two members has no history ID yet, as when it joins, and one does not list the other yet. The peer
    /// may try to connect again.
    /// </summary>
    NotYet,

    /// <summary>
    /// This member or the peer was restored, founded again, or forced into a new cluster. Neither can tell whose data
    /// the operator wants.
    /// </summary>
    OtherHistory,

    /// <summary>
    /// This member has left the peer's cluster and gone on alone, by `member recover` or --force-new-cluster.
    /// </summary>
    LeftBehind,

    /// <summary>The peer ran with another data directory before.</summary>
    DirectoryIsNew,

    /// <summary>The peer's log lacks entries that it had applied before.</summary>
    DirectoryIsOld,

    /// <summary>The peer knows this member with another data directory. This member must stop.</summary>
    OwnDirectoryIsNew,

    /// <summary>
    /// The peer knows that this member had applied entries that its log lacks. This member must stop.
    /// </summary>
    OwnDirectoryIsOld,

    /// <summary>Each of the two members has committed entries that the other lacks (<see cref="Lineage"/>).</summary>
    Diverged,

    /// <summary>This member is fenced, and admits no peer.</summary>
    Fenced,
}
