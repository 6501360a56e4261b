using System.Globalization;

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
        var added = (
            from side in new[] { (Page: earlier, Sign: -1), (Page: later, Sign: 1) }
            from bucket in side.Page.All(histogram + "_bucket")
            group side.Sign * bucket.Value by BoundOf(bucket) into counts
            orderby counts.Key
            select (Bound: counts.Key, Count: counts.Sum())
        ).ToList();
        var seconds =
            later.All(histogram + "_sum").Sum(static sum => sum.Value)
            - earlier.All(histogram + "_sum").Sum(static sum => sum.Value);
        var hasRestarted =
            seconds < 0 || earlier.StartTime != later.StartTime || added.Exists(static bucket => bucket.Count < 0);
        if (hasRestarted || added is not [.., (_, > 0 and var total)])
            return null;
        // As Prometheus does, this assumes that the durations in a bucket are spread evenly.
        var index = added.FindIndex(bucket => bucket.Count >= Percentile * total);
        var below = index == 0 ? (Bound: 0, Count: 0) : added[index - 1];
        var above = added[index];
        var width = double.IsInfinity(above.Bound) ? 0 : above.Bound - below.Bound;
        var p99 = below.Bound + (width * ((Percentile * total) - below.Count) / (above.Count - below.Count));
        return new(MeanMillis: 1000 * seconds / total, P99Millis: 1000 * p99);
    }

    private static double BoundOf(MetricsPage.MetricSample bucket) =>
        double.TryParse(bucket.Label("le"), NumberStyles.Float, CultureInfo.InvariantCulture, out var bound)
        && double.IsFinite(bound)
            ? bound
            : double.PositiveInfinity;
}
