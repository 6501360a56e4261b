namespace KvStore.Simulation;

/// <summary>Measurements of the elections that follow the loss of a leader.</summary>
public sealed class ElectionFigures
{
    /// <summary>For each loss of the leader, the time until another member led.</summary>
    public List<TimeSpan> WithoutLeader { get; } = [];

    /// <summary>For each loss of the leader, the time until a surviving member answered a put.</summary>
    public List<TimeSpan> UntilPut { get; } = [];

    /// <summary>The number of terms that had a candidate but no leader.</summary>
    public int SplitVotes { get; set; }

    public string? Failure { get; set; }

    /// <summary>Returns a quantile of the times; a share of 0.5 gives the median.</summary>
    public static TimeSpan Quantile(List<TimeSpan> times, double share)
    {
        var sorted = times.Order().ToList();
        return sorted[(int)Math.Min(sorted.Count - 1, share * sorted.Count)];
    }
}
