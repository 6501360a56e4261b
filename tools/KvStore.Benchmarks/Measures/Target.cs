using System.Globalization;

namespace KvStore.Benchmarks;

/// <summary>A target for a row.</summary>
/// <param name="Aspect">The measure that it applies to.</param>
/// <param name="Bound">The minimum or maximum.</param>
/// <param name="IsLeast">Whether the bound is a minimum.</param>
/// <param name="Bottleneck">Reported when the target is missed.</param>
internal sealed record Target(Aspect Aspect, double Bound, bool IsLeast, Bottleneck? Bottleneck)
{
    public static Target AtLeast(Aspect aspect, double bound, Bottleneck? bottleneck = null) =>
        new(aspect, bound, IsLeast: true, bottleneck);

    public static Target AtMost(Aspect aspect, double bound, Bottleneck? bottleneck = null) =>
        new(aspect, bound, IsLeast: false, bottleneck);

    public bool IsMet(double value) => IsLeast ? value >= Bound : value <= Bound;

    /// <summary>As a run prints it. Targets are for contributors, so the pages do not have them.</summary>
    public string Text => string.Create(CultureInfo.InvariantCulture, $"{Name}{(IsLeast ? "≥" : "≤")} {Bound:0.##}");

    private string Name =>
        Aspect switch
        {
            Aspect.Ratio => "ratio ",
            Aspect.CpuRatio => "CPU ",
            Aspect.P99Ratio => "p99 ",
            Aspect.PeakRatio => "resident ",
            Aspect.Growth => "memory growth in MB ",
            Aspect.Peak => "resident in MB ",
            _ => "",
        };
}
