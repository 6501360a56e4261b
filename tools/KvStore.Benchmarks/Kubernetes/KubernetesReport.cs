using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The results of `bench kubernetes` as Markdown.</summary>
internal static class KubernetesReport
{
    public const string RowsHead =
        "| Store | nodes | writes, 99 % in ms | events, 99 % in ms | progress, max in ms | the load's own delay, 99 % in ms | members' cores | load's cores | stolen cores | disk quiet after, s | the disk's stalls | result |\n"
        + "|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|---|---|";

    public const string Notes =
        "A probe syncs a file of its own. It awaits a quiet disk before the members start, and never while they run.\n"
        + "A stall is told with its second of the measured time, and with the disk's traffic since a second before it.\n"
        + "A server's own traffic stalls the probe, too, so no stall excuses a failure.\n"
        + "The resident set counts etcd's database, which is a mapped file whose pages the system can take back.\n"
        + "The data directory depends on how the values compress: these shrink to a quarter, and only KvStore compresses.";

    /// <summary>An overloaded cluster fails in many ways, and the first ones tell enough.</summary>
    private const int ReasonsMax = 4;

    public static string Legend(KubernetesOptions options)
    {
        var lists = options.Listing == Listing.Pages ? "Range" : "RangeStream";
        return Invariant(
            $"""
            Three members with mutual TLS and kubeadm's settings, and lists with {lists}. A size must pass {NodeSearch.PassesNeeded} trials and fail none.
            A trial warms up for {options.WarmUp.TotalSeconds} s and measures {options.Duration.TotalSeconds} s, with a compaction every {options.Period.TotalSeconds} s.
            """
        );
    }

    public static string Row(KubernetesTrial trial)
    {
        var result = trial.Result;
        var costs = trial.Costs;
        return MarkdownTable.Cells(
            Lineup.NameOf(trial.Side),
            Invariant($"{trial.Nodes:N0}"),
            Figure(Millis(result?.Writes, 99)),
            Figure(Millis(result?.Events, 99)),
            Figure(Millis(result?.Progress, 100)),
            Figure(Millis(result?.OwnDelay, 99)),
            Figure(costs?.Cores),
            Figure(costs?.LoadCores),
            Figure(costs?.StolenCores),
            trial.UntilQuiet is { } wait ? Invariant($"{wait.TotalSeconds:N0}") : "never",
            trial.Stalls is { } stalls ? DiskStall.Summarize(stalls) : "–",
            trial.Passed ? "passes" : "fails: " + string.Join("; ", trial.Reasons.Take(ReasonsMax))
        );
    }

    /// <summary>The result of a search. A later failure, at that size or a smaller one, withdraws it.</summary>
    public static string Size(Side side, NodeSearch search, IEnumerable<KubernetesTrial> trials)
    {
        var failures = trials.Where(trial => trial.Side == side && !trial.Passed);
        var found = (search.LargestPassed, failures.Min(static trial => (int?)trial.Nodes)) switch
        {
            (null, var failed) => Invariant($"no size passes, down to {failed:N0} nodes"),
            (var passed, null) => Invariant($"{passed:N0} nodes pass, and no larger size was tried"),
            var (passed, failed) when passed < failed => Invariant($"{passed:N0} nodes pass, and {failed:N0} fail"),
            var (passed, failed) => Invariant($"{passed:N0} nodes DO NOT COUNT, because {failed:N0} failed later"),
        };
        return $"- {Lineup.NameOf(side)}: {found}.";
    }

    /// <summary>The medians and ranges of each server's trials, which have one size for each server.</summary>
    public static string Costs(IReadOnlyList<KubernetesTrial> trials)
    {
        var columns = trials.ToLookup(static trial =>
            Invariant($"{Lineup.NameOf(trial.Side)}, {trial.Nodes:N0} nodes")
        );
        string Of(string name, Func<KubernetesTrial, double?> figure) =>
            MarkdownTable.Cells([name, .. columns.Select(column => MedianOf(column.Select(figure)))]);
        var passes = columns.Select(static column =>
            $"{column.Count(static trial => trial.Passed)} of {column.Count()}"
        );
        return MarkdownTable.Of(
            ["Medians", .. columns.Select(static column => column.Key)],
            [
                MarkdownTable.Cells(["trials that pass", .. passes]),
                Of("99 % of the writes, in ms", static trial => Millis(trial.Result?.Writes, 99)),
                Of("longest list, in ms", static trial => Millis(trial.Result?.Lists, 100)),
                Of("CPU time of all members, in cores", static trial => trial.Costs?.Cores),
                Of("largest resident set of a member, in MiB", static trial => trial.Costs?.ResidentMegabytes),
                Of("the same without mapped files, in MiB", static trial => trial.Costs?.OwnMegabytes),
                Of("data directory of a member, in MiB", static trial => trial.Costs?.DiskMegabytes),
            ]
        );
    }

    private static string MedianOf(IEnumerable<double?> figures) =>
        figures.OfType<double>().ToList() is { Count: > 0 } known
            ? Median.WithRange(known, static figure => Figure(figure))
            : Figure(null);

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
