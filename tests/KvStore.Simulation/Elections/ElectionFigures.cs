namespace KvStore.Simulation;

/// <summary>Measurements of the elections that follow the loss of a leader.</summary>
public sealed class ElectionFigures
{
    /// <summary>From the loss until another member led; one for each loss.</summary>
    public List<TimeSpan> WithoutLeader { get; } = [];

    /// <summary>From the loss until a put was answered that a survivor was asked for.</summary>
    public List<TimeSpan> UntilPut { get; } = [];

    /// <summary>Terms that somebody stood for and nobody led.</summary>
    public int SplitVotes { get; set; }

    public string? Failure { get; set; }

    /// <summary>The value that a share of the others does not exceed: 0.5 is the median.</summary>
    public static TimeSpan Quantile(List<TimeSpan> times, double share)
    {
        var sorted = times.Order().ToList();
        return sorted[(int)Math.Min(sorted.Count - 1, share * sorted.Count)];
    }
}
