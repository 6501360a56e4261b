using HdrHistogram;

namespace KvStore.Load;

/// <summary>
/// Records latencies in a histogram with three significant digits. Thread-safe. Recording does not allocate memory.
/// </summary>
internal sealed class LatencyRecorder
{
    /// <summary>The maximum of the histogram. Longer latencies are recorded as this value.</summary>
    public static readonly TimeSpan Longest = TimeSpan.FromSeconds(60);

    private const int SignificantDigits = 3;

    private static readonly double[] _percentiles = [0, 10, 25, 50, 75, 90, 95, 99, 99.9, 99.99, 100];

    // In units of 100 ns (TimeSpan's ticks).
    private readonly LongConcurrentHistogram _ticks = new(1, Longest.Ticks, SignificantDigits);

    public void Record(TimeSpan latency, int count) =>
        _ticks.RecordValueWithCount(Math.Clamp(latency.Ticks, 1, Longest.Ticks), count);

    public LatencySummary Summarize()
    {
        if (_ticks.TotalCount == 0)
            return LatencySummary.Empty;
        double Micros(double percentile) =>
            _ticks.GetValueAtPercentile(percentile) / (double)TimeSpan.TicksPerMicrosecond;
        return new LatencySummary
        {
            Count = _ticks.TotalCount,
            MeanMicros = _ticks.GetMean() / TimeSpan.TicksPerMicrosecond,
            StandardDeviationMicros = _ticks.GetStdDeviation() / TimeSpan.TicksPerMicrosecond,
            Percentiles = [.. _percentiles.Select(percentile => new LatencyPercentile(percentile, Micros(percentile)))],
        };
    }
}

/// <summary>One percentile of the latencies.</summary>
/// <param name="Percent">0 (the shortest latency) to 100 (the longest).</param>
/// <param name="Micros">The latency in microseconds.</param>
internal sealed record LatencyPercentile(double Percent, double Micros);

/// <summary>The summary of a histogram, in microseconds.</summary>
internal sealed record LatencySummary
{
    public static readonly LatencySummary Empty = new() { Percentiles = [] };

    public long Count { get; init; }

    public double MeanMicros { get; init; }

    public double StandardDeviationMicros { get; init; }

    /// <summary>The latencies at selected percentiles, in ascending order.</summary>
    public required IReadOnlyList<LatencyPercentile> Percentiles { get; init; }

    /// <summary>
    /// The latency in microseconds at a percentile, which must be in <see cref="Percentiles"/>. 0 if nothing was
    /// measured.
    /// </summary>
    public double Micros(double percent) => Percentiles.FirstOrDefault(each => each.Percent == percent)?.Micros ?? 0;
}
