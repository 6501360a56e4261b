namespace KvStore.Benchmarks;

/// <summary>All runs of one row on both sides; medians of them.</summary>
internal sealed record ComparedRow(
    RowGroup Group,
    Row Row,
    IReadOnlyList<Measurement> EtcdRuns,
    IReadOnlyList<Measurement> OurRuns
)
{
    /// <summary>Medians that differ by no more than this count as the same.</summary>
    public const int SamePercent = 5;

    public double Etcd(Func<Measurement, double?> figure) => MedianOf(EtcdRuns, figure);

    public double Ours(Func<Measurement, double?> figure) => MedianOf(OurRuns, figure);

    public double Ratio(Func<Measurement, double?> figure) =>
        Etcd(figure) is > 0 and var etcd ? Ours(figure) / etcd : 0;

    /// <summary>
    /// Whether KvStore ran without failures and met the target. A figure of 0 counts as missing, except for growth.
    /// </summary>
    public bool Meets(Target target) =>
        OurRuns.Count > 0
        && Failures(OurRuns) == 0
        && (Value(target.Aspect) > 0 || target.Aspect == Aspect.Growth)
        && target.IsMet(Value(target.Aspect));

    public double Value(Aspect aspect) =>
        aspect switch
        {
            Aspect.Ratio => Ratio(run => run.Figure),
            Aspect.CpuRatio => Ratio(run => run.CpuMicros),
            Aspect.P99Ratio => Ratio(run => run.P99Micros),
            Aspect.PeakRatio => Ratio(run => run.PeakMegabytes),
            // Servers live through the rounds, and what they once took and keep is no growth in the next.
            Aspect.Growth => OurRuns.Max(run => run.GrowthMegabytes) ?? 0,
            Aspect.Peak => Ours(run => run.PeakMegabytes),
            _ => Ours(run => run.Figure),
        };

    /// <summary>
    /// How many times better we are than etcd: the ratio, or its inverse where less is better. 0 where a side has no
    /// figure.
    /// </summary>
    public double TimesBetter =>
        (Value(Aspect.Ratio), Row.Unit) switch
        {
            (0, _) => 0,
            (var ratio, Unit.PerSecond or Unit.MegabytesPerSecond) => ratio,
            (var ratio, _) => 1 / ratio,
        };

    /// <summary>The same for the servers' processor time of an operation.</summary>
    public double TimesCheaper => Value(Aspect.CpuRatio) is > 0 and var ratio ? 1 / ratio : 0;

    /// <summary>
    /// Beside an earlier release: whether the rounds show a difference. A wide spread hides a loss; it does not excuse
    /// one.
    /// </summary>
    public string Verdict =>
        (GainPercent, SpreadPercent(EtcdRuns) + SpreadPercent(OurRuns)) switch
        {
            _ when TimesBetter == 0 => "no figure",
            var (gain, noise) when gain > Math.Max(noise, SamePercent) => "better",
            var (gain, noise) when -gain > Math.Max(noise, SamePercent) => "**worse**",
            var (gain, _) when -gain > SamePercent => "**probably worse**",
            var (gain, _) when gain > SamePercent => "probably better",
            _ => "the same",
        };

    /// <summary>The distance of the printed ratio from 1; negative for a loss.</summary>
    private double GainPercent => Math.CopySign(100 * (Value(Aspect.Ratio) - 1), TimesBetter - 1);

    /// <summary>Calls that failed, or what else a row counts as a failure, in all rounds.</summary>
    public static long Failures(IReadOnlyList<Measurement> runs) => runs.Sum(run => run.Failures);

    /// <summary>Half the distance between the least and the greatest run, in percent of the median.</summary>
    public static double SpreadPercent(IReadOnlyList<Measurement> runs)
    {
        var median = MedianOf(runs, run => run.Figure);
        return median == 0 ? 0 : 50 * (runs.Max(run => run.Figure) - runs.Min(run => run.Figure)) / median;
    }

    private static double MedianOf(IReadOnlyList<Measurement> runs, Func<Measurement, double?> figure) =>
        Median.Of(runs.Select(figure).OfType<double>());
}
