using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// One committed log, as the simulator knows it without the product's IDs. A founding, a restore and a recovery each
/// begin a history. A leader that lacks committed entries begins a log that diverges within its history.
/// </summary>
internal sealed class TrueLog
{
    public TrueLog(TrueLog? divergesFrom) => History = divergesFrom?.History ?? this;

    /// <summary>The first log of this log's history.</summary>
    public TrueLog History { get; }

    /// <summary>True if a member began this history alone, because its disk was not mounted.</summary>
    public bool IsAccident { get; init; }

    /// <summary>True if a restore or a recovery began this history.</summary>
    public bool IsByOperator { get; init; }

    /// <summary>When the first leader was seen. Only the value of <see cref="History"/> is used.</summary>
    public Instant Began { get; init; }

    public LogIndex Committed { get; set; }

    /// <summary>For each member, the directory with which it has last followed a leader of this log.</summary>
    public Dictionary<MemberId, StoryDirectory> Newest { get; } = [];

    /// <summary>The members that an operator has removed. Only the set of <see cref="History"/> is used.</summary>
    public HashSet<MemberId> Removed { get; } = [];
}
