using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>What a quiet client saw beside each step of an overload, for all servers, as Markdown.</summary>
internal static class QuietReport
{
    public const string Legend =
        "The quiet client makes 20 calls a second through the leader: small puts and linearizable reads, with a timeout of 5 s.\n"
        + "Its 99th percentile is `failed` if more than 1 % of its calls failed. Times and rates are the medians of the rounds, with\n"
        + "their ranges. Failures are those of all rounds.";

    public static string Table(IReadOnlyList<QuietStep> steps)
    {
        var sides = steps.Select(static step => step.Side).Distinct().ToList();
        string[] figures = ["99 % in ms", "failed calls", "the flood's puts/s"];
        var titles = sides.SelectMany(side => figures.Select(figure => $"{Lineup.NameOf(side)}: {figure}"));
        var rows =
            from step in steps
            group step by step.Name into named
            let cells = sides.SelectMany(side => Cells([.. named.Where(step => step.Side == side)]))
            select MarkdownTable.Cells(cells.Prepend(named.Key));
        return MarkdownTable.Of(["The quiet client beside", .. titles], rows);
    }

    private static string[] Cells(QuietStep[] rounds)
    {
        static string Text(double figure) => double.IsFinite(figure) ? Invariant($"{figure:N0}") : "failed";
        var failed = rounds.Sum(static round => round.Failed);
        var calls = rounds.Sum(static round => round.Calls);
        return
        [
            Median.WithRange([.. rounds.Select(static round => round.P99Millis)], Text),
            Invariant($"{failed:N0} of {calls:N0}"),
            Median.WithRange([.. rounds.Select(static round => round.FloodPerSecond)], Text),
        ];
    }
}

/// <summary>The quiet client's calls beside one step of one round.</summary>
internal sealed record QuietStep(Side Side, string Name, double FloodPerSecond, LoadResult Quiet)
{
    public long Failed => Quiet.Failures.Values.Sum();

    public long Calls => Quiet.Done + Failed;

    /// <summary>A server must not look quick because its slow calls failed, so failures make this infinite.</summary>
    public double P99Millis => 100 * Failed > Calls ? double.PositiveInfinity : Quiet.Latency.Micros(99) / 1000;
}
