using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The table of `bench calls`, and a line that sums it up for each side that KvStore has met.</summary>
internal sealed class CallsReport(IReadOnlyList<Side> sides, IReadOnlyList<CallResult> results)
{
    /// <summary>The median of a row differs by up to this share between runs, because the turns are short.</summary>
    private const double Noise = 0.25;

    /// <summary>etcd comes last, so that the last line is about it.</summary>
    private readonly List<Side> _others = [.. sides.Where(static side => side != Side.Ours).OrderDescending()];

    public static string Legend(CallsOptions options) =>
        Invariant($"Members: {options.Members}, {(options.UsesTls ? "with mutual" : "without")} TLS. ")
        + Invariant($"A list has {options.Keys:N0} scattered keys with values of {options.ValueBytes:N0} B. ")
        + Invariant($"Rounds: {options.Rounds}. ")
        + "A figure is the median processor time for one operation: of all members, "
        + "or of the proxy or the command-line program where the row begins with `proxy` or `ctl`. "
        + "A ratio is KvStore's figure divided by the other, with the lowest and the highest ratio of a round.";

    public string Text()
    {
        string[] titles =
        [
            "Call",
            .. _others.Append(Side.Ours).Select(static side => $"{Lineup.NameOf(side)}, µs"),
            .. _others
                .Select(Lineup.NameOf)
                .SelectMany(static name => new[] { $"Ratio to {name}", $"Elapsed, to {name}" }),
        ];
        var table = MarkdownTable.Of(titles, results.Select(Cells));
        return string.Join('\n', _others.Select(Summary).Prepend(table));
    }

    public string Summary(Side other)
    {
        var name = Lineup.NameOf(other);
        var compared = results.Select(result => (result.Name, Cpu: result.CpuBeside(other))).ToList();
        var halved = compared.Count(static row => row.Cpu.Ours <= row.Cpu.Other / 2);
        var lost = compared.Where(static row => row.Cpu.Ours > row.Cpu.Other * (1 + Noise));
        var failed = results.Where(static result => result.HasFailed).Select(static result => result.Name).ToList();
        return Invariant($"Of {results.Count} rows, {halved} take at most half of {name}'s processor time. ")
            + Invariant($"Rows in which {name} leads beyond the noise (a ratio above {1 + Noise}): ")
            + $"{Names(lost.Select(static row => row.Name))}."
            + (failed.Count == 0 ? "" : $" Failed: {Names(failed)}.");
    }

    private static string Names(IEnumerable<string> rows) => string.Join("; ", rows.DefaultIfEmpty("none"));

    private static string CpuCell(CallResult result, Side side) =>
        result.HasFailedOn(side) ? "failed" : PairedFigures.Format(result.CpuBeside(side).Other);

    private string Cells(CallResult result) =>
        MarkdownTable.Cells([
            result.Name,
            .. _others.Append(Side.Ours).Select(side => CpuCell(result, side)),
            .. _others.SelectMany(other => new[] { result.CpuBeside(other).Ratio, result.ElapsedBeside(other).Ratio }),
        ]);
}
