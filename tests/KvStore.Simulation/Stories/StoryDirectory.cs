using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>A data directory, and the truth about it.</summary>
internal sealed class StoryDirectory(DataDirectory data)
{
    public DataDirectory Data => data;

    /// <summary>True if this is what a machine finds when its disk is not mounted.</summary>
    public bool IsMountPoint { get; init; }

    /// <summary>None until a process has taken part with this directory.</summary>
    public MemberId Member { get; set; }

    /// <summary>Null until the member has had a leader.</summary>
    public TrueLog? Log { get; set; }

    /// <summary>The acknowledged writes that were seen in this directory.</summary>
    public HashSet<int> Writes { get; private init; } = [];

    /// <summary>What the last process said when it exited or waited. Null once a process takes part.</summary>
    public string? Refusal { get; set; }

    public bool IsFenced { get; set; }

    /// <summary>The machines that have objected to this fenced directory, with the member that ran on each.</summary>
    public Dictionary<Machine, MemberId> Objectors { get; private init; } = [];

    public bool IsRemoved => Log?.History.Removed.Contains(Member) == true;

    /// <summary>True if an operator has made this directory for its member, and no other has taken its place.</summary>
    public bool IsOwnAndNewest =>
        Log is null
            ? !IsMountPoint && !IsCopy
            : !Log.History.IsAccident && Log.Newest.GetValueOrDefault(Member) == this;

    private bool IsCopy { get; init; }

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
