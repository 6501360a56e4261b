namespace KvStore.Node.Tests;

/// <summary>Measurements of the elections that follow the loss of a leader.</summary>
internal sealed class ElectionFigures
{
    /// <summary>For each loss of the leader, the time until another member led.</summary>
    public List<TimeSpan> WithoutLeader { get; } = [];

    /// <summary>For each loss of the leader, the time until a surviving member answered a put.</summary>
    public List<TimeSpan> UntilPut { get; } = [];

    /// <summary>The number of terms that had a candidate but no leader.</summary>
    public int SplitVotes { get; set; }
}
