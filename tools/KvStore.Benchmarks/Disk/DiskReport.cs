using System.Globalization;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The results of `bench disk` as Markdown.</summary>
internal static class DiskReport
{
    private static readonly Figure[] _ofBest =
    [
        new("puts a second", "N0", static step => step.Puts.DonePerSecond),
        new("the same with the backlog", "N0", static step => step.Writes.WithBacklog(step.Puts.DonePerSecond)),
    ];

    private static readonly Figure[] _ofSchedule =
    [
        new("puts due a second", "N0", static step => step.Puts.ScheduledPerSecond!.Value),
        new("puts done a second", "N0", static step => step.Puts.DonePerSecond),
    ];

    private static readonly Figure[] _ofBoth =
    [
        new("bytes written for each byte stored", "N2", static step => step.Writes.Amplification),
        new("files for each byte kept", "N2", static step => step.FileBytesPerByte),
        new("median, ms", "N1", static step => Millis(step, 50)),
        new("99 %, ms", "N0", static step => Millis(step, 99)),
        new("longest, ms", "N0", static step => Millis(step, 100)),
        new("refused or failed", "N0", static step => step.Puts.Refused + step.Puts.Failed),
        new("compactions", "N0", static step => step.Compactions),
        new("written under load, MB/s", "N0", static step => step.Writes.LoadBytes / 1e6 / step.Writes.Seconds),
        new("backlog, MB", "N0", static step => step.Writes.BacklogBytes / 1e6),
        new("until at rest, s", "N0", static step => step.UntilRest.TotalSeconds),
        new("members' cores", "N2", static step => step.Result.MemberCores),
    ];

    public static string Legend(DiskOptions options) =>
        Invariant(
            $"""
            Members: {options.Members}, without TLS, with kubeadm's settings. Puts of {DiskOptions.ValueBytes:N0} random bytes overwrite random keys of a store of {options.StoreMegabytes:N0} MB.
            Each step takes {options.Seconds} s, with a compaction every {options.CompactionInterval.TotalSeconds:0.#} s. {options.Callers:N0} callers find the best rate. Times count from when a put was due.
            The backlog is what a member writes after the step, through a last compaction, until it rests. The bytes for each byte include it.
            The rate with the backlog adds the time that the volume needs for it. The tables have the medians of the rounds, and their ranges.
            """
        );

    public static string Summary(DiskStep step)
    {
        var rate = Invariant(
            $"{step.Puts.DonePerSecond:N0} puts a second, {step.Writes.Amplification:N2} bytes for each"
        );
        var times = Invariant($"99 % in {Millis(step, 99):N0} ms, all in {Millis(step, 100):N0} ms");
        return $"{step.Result.Name}: {rate}, {times}";
    }

    public static string Tables(IReadOnlyList<DiskTrial> trials)
    {
        var best = trials.ToLookup(static trial => trial.Side, static trial => trial.Best);
        var scheduled = trials.ToLookup(static trial => trial.Side, static trial => trial.Scheduled);
        return $"{Table("At the best rate", _ofBest, best)}\n{Table("On a fixed schedule", _ofSchedule, scheduled)}";
    }

    private static string Table(string title, Figure[] rates, ILookup<Side, DiskStep> sides)
    {
        var rows = rates
            .Concat(_ofBoth)
            .Select(figure => MarkdownTable.Cells([figure.Name, .. sides.Select(figure.Cell)]));
        return MarkdownTable.Of([title, .. sides.Select(static side => Lineup.NameOf(side.Key))], rows);
    }

    private static double Millis(DiskStep step, double percent) => step.Puts.SinceDue.Micros(percent) / 1000;

    private sealed record Figure(string Name, string Format, Func<DiskStep, double> Of)
    {
        public string Cell(IEnumerable<DiskStep> rounds) =>
            Median.WithRange([.. rounds.Select(Of)], value => value.ToString(Format, CultureInfo.InvariantCulture));
    }
}
