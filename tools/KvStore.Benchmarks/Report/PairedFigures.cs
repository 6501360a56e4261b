using System.Globalization;

namespace KvStore.Benchmarks;

/// <summary>One kind of figure from both sides' turns. A turn that broke off has none.</summary>
internal sealed class PairedFigures(
    IReadOnlyList<Turn> turns,
    Func<Measurement, double?> figureOf,
    Side otherSide = Side.Etcd
)
{
    public const string None = "–";

    /// <summary>The median of etcd, or of the earlier release.</summary>
    public double? Other => MedianOf(otherSide);

    public double? Ours => MedianOf(Side.Ours);

    public string Both => (Other ?? Ours) is null ? None : $"{Format(Other)} / {Format(Ours)}";

    /// <summary>
    /// The ratio of the medians, and the lowest and highest ratio of the rounds that both sides have.
    /// </summary>
    public string Ratio
    {
        get
        {
            if (Other is not > 0 || Ours is null)
                return None;
            var other = ByRound(otherSide);
            var paired = ByRound(Side.Ours).Where(ours => other.GetValueOrDefault(ours.Key) > 0);
            var ratios = paired.Select(ours => ours.Value / other[ours.Key]).ToList();
            var range = ratios.Count > 1 ? $" ({Format(ratios.Min())} to {Format(ratios.Max())})" : "";
            return $"**{Format(Ours / Other)}**{range}";
        }
    }

    public static string Format(double? figure)
    {
        var digits = figure switch
        {
            < 0.1 => "G2",
            < 10 => "F2",
            < 100 => "F1",
            _ => "N0",
        };
        return figure?.ToString(digits, CultureInfo.InvariantCulture) ?? None;
    }

    private double? MedianOf(Side side) => ByRound(side) is { Count: > 0 } figures ? Median.Of(figures.Values) : null;

    private Dictionary<int, double> ByRound(Side side)
    {
        var figures = new Dictionary<int, double>();
        foreach (var turn in turns.Where(turn => turn.Side == side))
        {
            if (turn.Result is not null && figureOf(turn.Result) is { } figure)
                figures[turn.Round] = figure;
        }

        return figures;
    }
}
