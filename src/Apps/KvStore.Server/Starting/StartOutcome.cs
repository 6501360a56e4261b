namespace KvStore.Server;

/// <summary>The reason why a starting member opens its client ports.</summary>
internal enum StartOutcome
{
    /// <summary>The member has caught up.</summary>
    Ready,

    /// <summary>The member has applied its log, and finds no leader.</summary>
    NoLeader,

    /// <summary>The member is a non-voter that takes no entries for lack of memory, so it cannot catch up.</summary>
    TooFull,
}
