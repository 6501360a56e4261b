using System.Globalization;
using System.Text;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>Writes the page of a command: the command itself, the machine, and tables of medians and ratios.</summary>
internal static class MarkdownReport
{
    private const string None = "–";

    public static string Name(Unit unit) =>
        unit switch
        {
            Unit.PerSecond => "/s",
            Unit.MegabytesPerSecond => "MB/s",
            Unit.Milliseconds => "ms",
            Unit.Megabytes => "MB",
            _ => "×",
        };

    public static async Task WriteAsync(
        BenchmarkOptions options,
        IReadOnlyList<ComparedRow> rows,
        IReadOnlyList<string> failed,
        TimeSpan took
    )
    {
        var text = new StringBuilder();
        text.AppendLine(
                options.Page switch
                {
                    Page.Large => "# Benchmarks of a large store",
                    Page.Release => "# Benchmarks beside an earlier release",
                    _ => "# Benchmarks",
                }
            )
            .AppendLine();
        Explain(text, options);
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"- {options.OtherName}: {ServerProgram.Of(options.EtcdPath).VersionLine}"
        );
        text.AppendLine(CultureInfo.InvariantCulture, $"- KvStore: {ServerProgram.Of(options.ServerPath).VersionLine}");
        foreach (var line in Machine.Lines())
            text.AppendLine(CultureInfo.InvariantCulture, $"- {line}");
        text.AppendLine(CultureInfo.InvariantCulture, $"- time of the whole run: {took.TotalMinutes:0.#} minutes");
        foreach (var failure in failed)
            text.AppendLine(CultureInfo.InvariantCulture, $"- could not be measured: {failure}");
        text.AppendLine();
        foreach (var group in rows.GroupBy(row => row.Group.Title))
            await GroupAsync(text, options, group.Key, [.. group]);

        await SaveAsync(options, text);
    }

    /// <summary>Writes a page. The part of the committed page that is written by hand stays.</summary>
    public static async Task SaveAsync(BenchmarkOptions options, StringBuilder text)
    {
        text.Append(await NotesAsync(options.PagePath));
        await File.WriteAllTextAsync(options.OutputPath, text.ToString().TrimEnd() + "\n");
    }

    /// <summary>
    /// Removes the charts that no page beside the written one shows, such as those of groups that were renamed.
    /// </summary>
    public static void RemoveUnusedCharts(BenchmarkOptions options)
    {
        var folder = Path.GetDirectoryName(Path.GetFullPath(options.OutputPath))!;
        var pages = string.Concat(Directory.EnumerateFiles(folder, "*.md").Select(File.ReadAllText));
        foreach (var chart in Directory.CreateDirectory(Path.Combine(folder, "benchmarks")).GetFiles("*.svg"))
        {
            if (!pages.Contains($"benchmarks/{chart.Name}", StringComparison.Ordinal))
                chart.Delete();
        }
    }

    /// <summary>The end of the committed page, which explains the rows.</summary>
    private static async Task<string> NotesAsync(string page)
    {
        const string Mark = "<!-- The rest of this page is written by hand.";
        var path = Path.Combine(Checkout.Root, page);
        var text = File.Exists(path) ? await File.ReadAllTextAsync(path) : "";
        return text.IndexOf(Mark, StringComparison.Ordinal) is >= 0 and var start ? text[start..] : "";
    }

    private static void Explain(StringBuilder text, BenchmarkOptions options)
    {
        text.AppendLine(
                CultureInfo.InvariantCulture,
                $"`./build.sh bench {options.Command}` wrote this page. Clients and servers share the machine. Both servers sync every write to disk, and have kubeadm's settings for snapshots and watches."
            )
            .AppendLine();
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"- Where a cell has two values, the first belongs to the column \"{options.OtherName}\" and the second to KvStore. Values are medians of the rounds."
        );
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"- The ratio is KvStore's figure divided by that of \"{options.OtherName}\". For a rate, higher is better; otherwise, lower is better."
        );
        text.AppendLine(
            "- The spread is half the distance between the lowest and the highest round, in percent of the median."
        );
        if (options.Page == Page.Release)
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"- \"The same\" means within {ComparedRow.SamePercent} %. A larger difference is \"probable\" unless it exceeds both spreads together."
            );
        text.AppendLine("- CPU is the CPU time of all members for one operation.");
        text.AppendLine(
            "- Memory is the peak of the largest member. Own MB is the anonymous memory (`RssAnon`), which is what the system cannot take back. Resident memory (`VmHWM`) also counts the pages of the program and of mapped files, such as etcd's database."
        );
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"- The two servers take turns of {options.Duration.TotalSeconds:0.#} s, after {options.WarmUp.TotalSeconds:0.#} s of the same load ({options.FirstWarmUp.TotalSeconds:0.#} s and then {options.AgainWarmUp.TotalSeconds:0.#} s if the same servers run for several rounds). The faster one gets more writes, and nothing is compacted."
        );
        text.AppendLine("- The load generator of `kvctl bench` makes the loads, unless a row names another client.")
            .AppendLine();
        text.AppendLine("Measured on:").AppendLine();
    }

    private static async Task GroupAsync(
        StringBuilder text,
        BenchmarkOptions options,
        string title,
        IReadOnlyList<ComparedRow> rows
    )
    {
        var isRelease = options.Page == Page.Release;
        text.AppendLine(CultureInfo.InvariantCulture, $"## {title}").AppendLine();
        text.AppendLine(rows[0].Group.Method).AppendLine();
        if (!isRelease && rows.Any(row => row.TimesBetter > 0))
            text.AppendLine(
                    CultureInfo.InvariantCulture,
                    $"![{title}: times better than etcd]({await ChartAsync(options, title, rows)})"
                )
                .AppendLine();
        Table(
            text,
            rows,
            [
                (options.OtherName, static row => WithUnit(row, row.EtcdRuns, row.Etcd)),
                ("KvStore", static row => WithUnit(row, row.OurRuns, row.Ours)),
                ("Ratio", static row => $"**{Times(row.Value(Aspect.Ratio))}**"),
                ("CPU µs", static row => Both(row, run => run.CpuMicros)),
                ("Own MB", static row => Both(row, run => run.OwnMegabytes)),
                ("Resident MB", static row => Both(row, run => run.PeakMegabytes)),
                ("Result", row => isRelease ? row.Verdict : None),
            ]
        );
        Table(
            text,
            rows,
            [
                ("Rounds", static row =>
                    Math.Max(row.EtcdRuns.Count, row.OurRuns.Count).ToString(CultureInfo.InvariantCulture)
                ),
                ("Spread %", static row =>
                    row.EtcdRuns.Count <= 1 && row.OurRuns.Count <= 1
                        ? None
                        : $"{Spread(row.EtcdRuns)} / {Spread(row.OurRuns)}"
                ),
                ("Median µs", static row => Both(row, run => run.MedianMicros)),
                ("p99 µs", static row => Both(row, run => run.P99Micros)),
                ("p99.9 µs", static row => Both(row, run => run.P999Micros)),
                ("Failures", Failures),
            ]
        );
        var noted = rows.Select(static row => row.Row).Where(static row => row.Note.Length > 0).ToList();
        foreach (var row in noted)
            text.AppendLine(CultureInfo.InvariantCulture, $"- *{row.Name}*: {row.Note}.");
        if (noted.Count > 0)
            text.AppendLine();
    }

    /// <summary>Leaves out the columns that no row has a value for, so that the table fits a screen.</summary>
    private static void Table(
        StringBuilder text,
        IReadOnlyList<ComparedRow> rows,
        (string Title, Func<ComparedRow, string> Cell)[] columns
    )
    {
        var shown = columns.Where(column => rows.Any(row => column.Cell(row) != None)).ToList();
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"| Work | {string.Join(" | ", shown.Select(static column => column.Title))} |"
        );
        text.AppendLine(CultureInfo.InvariantCulture, $"|---|{string.Concat(shown.Select(static _ => "--:|"))}");
        foreach (var row in rows)
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {row.Row.Name} | {string.Join(" | ", shown.Select(column => column.Cell(row)))} |"
            );
        text.AppendLine();
    }

    /// <summary>Next to the page; the path from it.</summary>
    private static async Task<string> ChartAsync(
        BenchmarkOptions options,
        string title,
        IReadOnlyList<ComparedRow> rows
    )
    {
        var name =
            $"benchmarks/{title.ToLowerInvariant().Replace(",", "", StringComparison.Ordinal).Replace(' ', '-')}.svg";
        var path = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(options.OutputPath))!, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllTextAsync(path, RatioChart.Of(title, rows));
        return name;
    }

    private static string WithUnit(
        ComparedRow row,
        IReadOnlyList<Measurement> runs,
        Func<Func<Measurement, double?>, double> median
    ) => Side(runs, median, run => run.Figure) is not None and var figure ? $"{figure} {Name(row.Row.Unit)}" : None;

    private static string Both(ComparedRow row, Func<Measurement, double?> figure) =>
        row.EtcdRuns.Concat(row.OurRuns).All(run => figure(run) is null)
            ? None
            : $"{Side(row.EtcdRuns, row.Etcd, figure)} / {Side(row.OurRuns, row.Ours, figure)}";

    // A side that could not be measured has no figure, which is not the same as 0.
    private static string Side(
        IReadOnlyList<Measurement> runs,
        Func<Func<Measurement, double?>, double> median,
        Func<Measurement, double?> figure
    ) => runs.Any(run => figure(run) is not null) ? Figure(median(figure)) : None;

    private static string Figure(double value) =>
        value.ToString(
            value switch
            {
                < 10 => "f2",
                < 100 => "f1",
                _ => "n0",
            },
            CultureInfo.InvariantCulture
        );

    private static string Failures(ComparedRow row)
    {
        var etcd = ComparedRow.Failures(row.EtcdRuns);
        var ours = ComparedRow.Failures(row.OurRuns);
        return etcd + ours == 0 ? None : string.Create(CultureInfo.InvariantCulture, $"{etcd:n0} / {ours:n0}");
    }

    private static string Spread(IReadOnlyList<Measurement> runs) =>
        runs.Count <= 1 ? None : ComparedRow.SpreadPercent(runs).ToString("f0", CultureInfo.InvariantCulture);

    // Some rows differ by a factor of a thousand.
    private static string Times(double ratio) =>
        ratio == 0 ? None : ratio.ToString(ratio is > 0 and < 0.1 ? "g2" : "f2", CultureInfo.InvariantCulture);
}
