using System.Globalization;

namespace KvStore.Node;

/// <summary>A part of a member that has work, and has made no progress for at least an election timeout.</summary>
public readonly record struct Stall(StallKind Kind, TimeSpan Duration)
{
    /// <summary>True if a lane of this member stands still.</summary>
    public bool IsHang => Kind is not (StallKind.Backlog or StallKind.Commit);

    /// <summary>
    /// True if another voter is known to get its work done. Members that share their storage stall together.
    /// </summary>
    public bool HasHealthyPeer { get; init; }

    /// <summary>
    /// True if clients would be better served by another member. Otherwise they would only add to the load, as
    /// Kubernetes does by listing everything again. A member whose Consensus lane stands still knows nothing of the
    /// others, and is as good as one without a leader. Without commits, no member is better.
    /// </summary>
    public bool SendsClientsAway => Kind == StallKind.Consensus || (HasHealthyPeer && Kind != StallKind.Commit);

    /// <summary>The name of the kind in metrics and in the log.</summary>
    public string Part =>
        Kind switch
        {
            StallKind.Consensus => "consensus",
            StallKind.Log => "log",
            StallKind.Apply => "apply",
            StallKind.Watch => "watch",
            StallKind.Snapshot => "snapshot",
            StallKind.Backlog => "backlog",
            _ => "commit",
        };

    /// <summary>For operators, in health checks and in the status.</summary>
    public string Text => string.Create(CultureInfo.InvariantCulture, $"{Cause} for {(long)Duration.TotalSeconds}s");

    public string Cause =>
        Kind switch
        {
            StallKind.Consensus => "the consensus thread has not advanced",
            StallKind.Log => "the write-ahead log has not synced",
            StallKind.Apply => "applying to the store has not advanced",
            StallKind.Watch => "sending events to watchers has not advanced",
            StallKind.Snapshot => "storing the leader's snapshot has not advanced",
            StallKind.Backlog => "too many entries have waited to be applied",
            _ => "no majority has stored new entries",
        };
}

/// <summary>What can stall. If several do, the first is the cause of the later ones.</summary>
public enum StallKind
{
    /// <summary>This lane touches no file, so only here can a restart help.</summary>
    Consensus,
    Log,
    Apply,
    Watch,

    /// <summary>The Background lane, while this member needs it to catch up. Its other work can wait.</summary>
    Snapshot,

    /// <summary>The Apply lane advances, but is so far behind that all writes are refused.</summary>
    Backlog,

    /// <summary>There is a leader, but entries are not committed: the disks of the other members hang.</summary>
    Commit,
}
