using System.Globalization;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The results of the steps of an overload, as Markdown.</summary>
internal static class OverloadReport
{
    private static readonly (string Title, string Format, Func<StepResult, double> Figure)[] _columns =
    [
        ("due/s", "N0", static result => result.Step.ScheduledPerSecond ?? result.Step.OfferedPerSecond),
        ("offered/s", "N0", static result => result.Step.OfferedPerSecond),
        ("done/s", "N0", static result => result.Step.DonePerSecond),
        ("refused/s", "N0", static result => result.Step.RefusedPerSecond),
        ("failed", "N0", static result => result.Step.Failed),
        ("since due: median", "N0", static result => result.Step.SinceDue.Micros(50) / 1000),
        ("99 %", "N0", static result => result.Step.SinceDue.Micros(99) / 1000),
        ("since sent: median", "N0", static result => result.Step.SinceSent.Micros(50) / 1000),
        ("99 %", "N0", static result => result.Step.SinceSent.Micros(99) / 1000),
        ("elections", "N0", static result => result.Elections),
        ("closed", "N0", static result => result.Step.Closes.Values.Sum()),
        ("members' cores", "N2", static result => result.MemberCores),
        ("generator's", "N2", static result => result.GeneratorCores),
        ("own MiB", "N0", static result => result.OwnMegabytes),
    ];

    public static string Legend(OverloadOptions options) =>
        Invariant(
            $"""
            Members: {options.Members}, {(
                options.UsesTls ? "with mutual" : "without"
            )} TLS, and kubeadm's settings. Connections: {options.Connections}. Puts of {options.ValueBytes:N0} random bytes, for {options.Seconds} s in each step.
            A closed loop of {options.Callers:N0} callers finds the limit. A put that cannot be sent within {OverloadStep.BacklogMax.TotalSeconds} s is not offered.
            Times are those of the accepted puts, in ms. `closed` counts connections. `own MiB` is the largest member's peak without mapped files.
            """
        );

    /// <summary>
    /// Each cell is the median of the rounds. A round with fixed schedules ends with its return.
    /// </summary>
    public static string Table(IReadOnlyList<StepResult[]> rounds)
    {
        List<string> rows = [];
        for (var step = 0; step < rounds[0].Length; step++)
        {
            string Cell(string format, Func<StepResult[], double> figure) =>
                Median.Of(rounds.Select(figure)).ToString(format, CultureInfo.InvariantCulture);
            var figures = _columns.Select(column => Cell(column.Format, round => column.Figure(round[step])));
            var share = Cell("N0", round => 100 * round[step].Step.DonePerSecond / BestRate(round));
            rows.Add(MarkdownTable.Cells([rounds[0][step].Name, .. figures, share]));
        }

        var table = MarkdownTable.Of(
            ["step", .. _columns.Select(static column => column.Title), "% of the best rate"],
            rows
        );
        return HasReturn(rounds[0]) ? $"{table}\n{ReturnOf(rounds)}" : table;
    }

    /// <summary>Why a step's rate was not offered, why its puts failed, and why its connections ended.</summary>
    public static IEnumerable<string> Notes(StepResult result) => Shortfalls(result).Concat(Errors(result));

    /// <summary>Why a step's rate was not offered. A reader needs this to judge the step's figures.</summary>
    public static IEnumerable<string> Shortfalls(StepResult result)
    {
        if (result.Step.WasOffered)
            yield break;
        var cause = result.IsGeneratorBehind ? "THE GENERATOR FELL BEHIND" : "the members held the puts back";
        yield return Invariant(
            $"{result.Name}: only {result.OfferedShare:P1} of the rate was offered: {cause} (the connections waited for the members {result.HeldBackShare:P0} of the time)"
        );
    }

    /// <summary>The raw errors of a step's puts and connections. A report only counts them.</summary>
    public static IEnumerable<string> Errors(StepResult result)
    {
        foreach (var failure in result.Step.Failures)
            yield return $"{result.Name}: puts failed: {Counted(failure)}";
        foreach (var close in result.Step.Closes)
            yield return $"{result.Name}: connections ended: {Counted(close)}";
    }

    public static string Counted<T>(KeyValuePair<string, T> reason) => Invariant($"{reason.Value:N0} × {reason.Key}");

    private static bool HasReturn(StepResult[] round) => round[^1].Step.ScheduledPerSecond is not null;

    private static string ReturnOf(IReadOnlyList<StepResult[]> rounds)
    {
        var seconds = Median.Of(
            rounds.Select(static round => round[^1].Step.SecondsToNormal ?? double.PositiveInfinity)
        );
        return double.IsFinite(seconds)
            ? Invariant($"Back to normal after {seconds} s.")
            : "Not back to normal within the last step.";
    }

    /// <summary>The return does not count, because it gets the answers that the step before has left.</summary>
    private static double BestRate(StepResult[] round) =>
        (HasReturn(round) ? round[..^1] : round).Max(static result => result.Step.DonePerSecond);
}
