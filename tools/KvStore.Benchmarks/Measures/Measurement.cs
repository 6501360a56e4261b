namespace KvStore.Benchmarks;

/// <summary>One run of one row on one side.</summary>
internal sealed record Measurement
{
    /// <summary>In the row's unit.</summary>
    public required double Figure { get; init; }

    public double? P99Micros { get; init; }

    /// <summary>The servers' processor time, all members together, for one operation, in microseconds.</summary>
    public double? CpuMicros { get; init; }

    /// <summary>The largest resident set of any member in the turn.</summary>
    public double? PeakMegabytes { get; init; }

    /// <summary>The largest own memory of any member, in the same time as <see cref="PeakMegabytes"/>.</summary>
    public double? OwnMegabytes { get; init; }

    public long Failures { get; init; }

    public Measurement WithPeaksOf(MeasuredCluster cluster) =>
        this with
        {
            OwnMegabytes = cluster.Memory.OwnPeak,
            PeakMegabytes = cluster.Memory.ResidentPeak,
        };
}
