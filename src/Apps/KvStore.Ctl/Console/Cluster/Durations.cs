namespace KvStore.Ctl;

/// <summary>The mean and 99th percentile of a member's latency histogram between two readings of its metrics.</summary>
internal sealed record Durations(double MeanMillis, double P99Millis)
{
    private const double Percentile = 0.99;

    /// <summary>
    /// Adds up a histogram over all its labels. Null if nothing happened, or if the member has restarted and counts
    /// anew.
    /// </summary>
    public static Durations? Between(MetricsPage earlier, MetricsPage later, string histogram)
    {
        var added = later.TotalTimings(histogram).Since(earlier.TotalTimings(histogram)).Buckets.ToList();
        var seconds =
            later.All(histogram + "_sum").Sum(static sum => sum.Value)
            - earlier.All(histogram + "_sum").Sum(static sum => sum.Value);
        var hasRestarted =
            seconds < 0 || earlier.StartTime != later.StartTime || added.Exists(static bucket => bucket.Count < 0);
        if (hasRestarted || added is not [.., (_, > 0 and var total)])
            return null;
        // As Prometheus does, this assumes that the durations in a bucket are spread evenly.
        var index = added.FindIndex(bucket => bucket.Count >= Percentile * total);
        var below = index == 0 ? (Seconds: 0, Count: 0) : added[index - 1];
        var above = added[index];
        var width = double.IsInfinity(above.Seconds) ? 0 : above.Seconds - below.Seconds;
        var p99 = below.Seconds + (width * ((Percentile * total) - below.Count) / (above.Count - below.Count));
        return new(MeanMillis: 1000 * seconds / total, P99Millis: 1000 * p99);
    }
}
