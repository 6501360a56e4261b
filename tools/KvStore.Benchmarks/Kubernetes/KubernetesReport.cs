using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The results of `bench kubernetes` as Markdown.</summary>
internal static class KubernetesReport
{
    public const string RowsHead =
        "| Store | nodes | lists | writes, 99 % in ms | events, 99 % in ms | progress, max in ms | the load's own delay, 99 % in ms | members' cores | load's cores | result |\n"
        + "|---|--:|---|--:|--:|--:|--:|--:|--:|---|";

    public const string CostsNote =
        "The resident set counts etcd's database, which is a mapped file whose pages the system can take back.\n"
        + "The data directory depends on how the values compress: these shrink to a quarter, and only KvStore compresses.";

    /// <summary>An overloaded cluster fails in many ways, and the first ones tell enough.</summary>
    private const int ReasonsMax = 4;

    public static string Row(KubernetesTrial trial)
    {
        var result = trial.Result;
        var costs = trial.Costs;
        return Cells(
            trial.Side == Side.Ours ? "KvStore" : "etcd",
            Invariant($"{trial.Nodes:N0}"),
            NameOf(trial.Listing),
            Figure(Millis(result?.Writes, 99)),
            Figure(Millis(result?.Events, 99)),
            Figure(Millis(result?.Progress, 100)),
            Figure(Millis(result?.OwnDelay, 99)),
            Figure(costs?.Cores),
            Figure(costs?.LoadCores),
            trial.Passed ? "passes" : "fails: " + string.Join("; ", trial.Reasons.Take(ReasonsMax))
        );
    }

    public static string Sizes(NodeSearch ours, NodeSearch etcd)
    {
        static string Of(NodeSearch search) =>
            (search.LargestPassed, search.SmallestFailed) switch
            {
                (null, var failed) => Invariant($"no size passes, down to {failed:N0} nodes"),
                (var passed, null) => Invariant($"{passed:N0} nodes pass, and no larger size was tried"),
                var (passed, failed) => Invariant($"{passed:N0} nodes pass, and {failed:N0} fail"),
            };
        var ratio = (double?)ours.LargestPassed / etcd.LargestPassed is { } times
            ? Invariant($"KvStore / etcd: {times:0.00}\n")
            : "";
        return $"KvStore: {Of(ours)}.\netcd: {Of(etcd)}.\n{ratio}";
    }

    public static string Percentiles(IReadOnlyList<KubernetesTrial> trials)
    {
        var rows =
            from ours in trials
            join etcd in trials on ours.Nodes equals etcd.Nodes
            where ours.Side == Side.Ours && etcd.Side == Side.Etcd
            orderby ours.Nodes
            from row in new[]
            {
                Compared(
                    Invariant($"writes at {ours.Nodes:N0} nodes"),
                    Millis(ours.Result?.Writes, 99),
                    Millis(etcd.Result?.Writes, 99)
                ),
                Compared(
                    Invariant($"events at {ours.Nodes:N0} nodes"),
                    Millis(ours.Result?.Events, 99),
                    Millis(etcd.Result?.Events, 99)
                ),
            }
            select row;
        return "Neither passes at any size on this machine, so these are their 99th percentiles at equal sizes.\n\n"
            + Table("99 % in ms", rows);
    }

    /// <summary>
    /// The medians of the trials of one size and one way of listing. An etcd that lacks the call has none.
    /// </summary>
    public static string Costs(IReadOnlyList<KubernetesTrial> ours, IReadOnlyList<KubernetesTrial> etcd)
    {
        static double? MedianOf(IReadOnlyList<KubernetesTrial> trials, Func<KubernetesTrial, double?> figure) =>
            trials.Select(figure).OfType<double>().ToList() is { Count: > 0 } figures ? Median.Of(figures) : null;
        string Of(string name, Func<KubernetesTrial, double?> figure) =>
            Compared(name, MedianOf(ours, figure), MedianOf(etcd, figure));
        static string Passes(IReadOnlyList<KubernetesTrial> trials) =>
            trials.Count == 0
                ? "lacks the call"
                : Invariant($"{trials.Count(static trial => trial.Passed)} of {trials.Count}");
        return Table(
            Invariant($"Medians at {ours[0].Nodes:N0} nodes, lists with {NameOf(ours[0].Listing)}"),
            [
                Cells("trials that pass", Passes(ours), Passes(etcd), ""),
                Of("99 % of the writes, in ms", static trial => Millis(trial.Result?.Writes, 99)),
                Of("longest list, in ms", static trial => Millis(trial.Result?.Lists, 100)),
                Of("processor time of all members, in cores", static trial => trial.Costs?.Cores),
                Of("largest resident set of a member, in MiB", static trial => trial.Costs?.ResidentMegabytes),
                Of("the same without mapped files, in MiB", static trial => trial.Costs?.OwnMegabytes),
                Of("data directory of a member, in MiB", static trial => trial.Costs?.DiskMegabytes),
            ]
        );
    }

    private static string NameOf(Listing listing) => listing == Listing.Pages ? "Range" : "RangeStream";

    private static string Table(string title, IEnumerable<string> rows) =>
        $"| {title} | KvStore | etcd | KvStore / etcd |\n|---|--:|--:|--:|\n{string.Join('\n', rows)}\n";

    private static string Compared(string name, double? ours, double? etcd) =>
        Cells(name, Figure(ours), Figure(etcd), Figure(ours / etcd));

    private static string Cells(params string[] cells) => $"| {string.Join(" | ", cells)} |";

    private static double? Millis(LatencySummary? times, double percent) =>
        times is { Count: > 0 } ? times.Micros(percent) / 1000 : null;

    private static string Figure(double? value) =>
        value switch
        {
            null => "–",
            < 10 => Invariant($"{value:0.00}"),
            _ => Invariant($"{value:N0}"),
        };
}
