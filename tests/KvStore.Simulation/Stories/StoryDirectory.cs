using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>A data directory, and the truth about it.</summary>
internal sealed class StoryDirectory(DataDirectory data)
{
    public DataDirectory Data => data;

    /// <summary>True if this is what a machine finds when its disk is not mounted.</summary>
    public bool IsMountPoint { get; init; }

    /// <summary>True if a restore or a recovery has made this directory.</summary>
    public bool IsByOperator { get; init; }

    /// <summary>None until a process has taken part with this directory.</summary>
    public MemberId Member { get; set; }

    /// <summary>Null until the member has had a leader.</summary>
    public TrueLog? Log { get; set; }

    /// <summary>The acknowledged writes that were seen in this directory.</summary>
    public HashSet<int> Writes { get; private init; } = [];

    /// <summary>What the last process said when it exited or waited. Null once a process takes part.</summary>
    public string? Refusal { get; set; }

    public bool IsFenced { get; set; }

    /// <summary>The flags with which a process has last asked its peers about this fenced directory.</summary>
    public InitialFlags? RefusedFlags { get; set; }

    /// <summary>The machines that have objected to this fenced directory, with the member that ran on each.</summary>
    public Dictionary<Machine, MemberId> Objectors { get; private init; } = [];

    /// <inheritdoc cref="TrueLog.IsAccident"/>
    public bool IsAccident => Log?.History.IsAccident == true;

    public bool IsRemoved => Log?.History.Removed.Contains(Member) == true;

    /// <summary>True if an operator has made this directory for its member, and no other has taken its place.</summary>
    public bool IsOwnAndNewest =>
        Log is null
            ? !IsMountPoint && !IsCopy
            : !Log.History.IsAccident && Log.Newest.GetValueOrDefault(Member) == this;

    private bool IsCopy { get; init; }

    /// <summary>
    /// True if an operator has ended this directory's part in the other one's cluster. Either this is a restore under
    /// an ID that the restored cluster has removed, or it is a copy from before that cluster's restore or recovery.
    /// </summary>
    public bool IsSupersededAt(StoryDirectory other) =>
        Log is null
            ? other.Log?.History is { IsByOperator: true } restored && restored.Removed.Contains(Member)
            : IsCopy && IsLeftBehindBy(other) && other.Log!.Newest.ContainsKey(Member);

    /// <summary>True if a restore or a recovery has begun the other directory's history after this one's.</summary>
    public bool IsLeftBehindBy(StoryDirectory other) =>
        other.Log?.History is { IsByOperator: true } later && later.Began > Log?.History.Began;

    public bool SharesHistoryWith(StoryDirectory other) => Log is not null && Log.History == other.Log?.History;

    public bool MayHaveDivergedFrom(StoryDirectory other) => SharesHistoryWith(other) && Log != other.Log;

    public StoryDirectory Copy() =>
        new(Data.Copy())
        {
            IsCopy = true,
            IsMountPoint = IsMountPoint,
            Member = Member,
            Log = Log,
            Writes = [.. Writes],
            IsFenced = IsFenced,
            Objectors = new(Objectors),
        };
}
