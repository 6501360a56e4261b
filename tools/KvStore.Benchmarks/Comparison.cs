using System.Diagnostics;
using System.Globalization;

namespace KvStore.Benchmarks;

/// <summary>
/// Runs every row on both sides, turn by turn on the same disk, and writes the medians beside each other. One run per
/// instance.
/// </summary>
internal sealed class Comparison(BenchmarkOptions options)
{
    private readonly List<ComparedRow> _results = [];
    private readonly List<string> _failed = [];
    private readonly long _started = Stopwatch.GetTimestamp();

    /// <summary>The exit code: 0 when every row has its figures.</summary>
    public async Task<int> RunAsync(IEnumerable<RowGroup> groups)
    {
        foreach (var group in groups)
        {
            var rows = group.Rows.Where(row => IsWanted(group, row)).ToList();
            if (rows.Count == 0)
                continue;
            Console.WriteLine($"{Stopwatch.GetElapsedTime(_started):mm\\:ss} {group.Title}");
            await TryAsync(group.Title, () => group.Lifetime switch
                {
                    ClusterLifetime.Run => FreshAsync(group, rows),
                    ClusterLifetime.Row => RowByRowAsync(group, rows),
                    _ => RoundByRoundAsync(group),
                });
            await WriteAsync();
        }

        if (_results.Count + _failed.Count == 0)
            throw new ArgumentException($"no row's name contains '{options.Only}'");
        if (options is { Page: Page.Comparison, Only.Length: 0 })
            MarkdownReport.RemoveUnusedCharts(options);
        if (options.Page == Page.Release)
            Console.Write($"\n{await File.ReadAllTextAsync(options.OutputPath)}");
        foreach (var failure in _failed)
            await Console.Error.WriteLineAsync(failure);
        return _failed.Count == 0 ? 0 : 1;
    }

    private async Task FreshAsync(RowGroup group, IEnumerable<Row> rows)
    {
        foreach (var row in rows)
        {
            await CompareAsync(group, row, async side =>
            {
                using var cluster = await StartAsync(group, side);
                return await row.RunAsync(RunOf(cluster, options.WarmUp));
            });
        }
    }

    private async Task RowByRowAsync(RowGroup group, IEnumerable<Row> rows)
    {
        foreach (var row in rows)
            await TryAsync($"{group.Title}: {row.Name}", () => KeptAsync(group, row));
    }

    private async Task KeptAsync(RowGroup group, Row row)
    {
        using var etcd = await StartAsync(group, Side.Etcd);
        using var ours = await StartAsync(group, Side.Ours);
        HashSet<MeasuredCluster> warm = [];
        await CompareAsync(group, row, side =>
        {
            var cluster = side == Side.Etcd ? etcd : ours;
            return row.RunAsync(RunOf(cluster, warm.Add(cluster) ? options.FirstWarmUp : options.AgainWarmUp));
        });
    }

    /// <summary>
    /// All rows, since each builds on the one before. A side that fails has no figures from there on in that round.
    /// </summary>
    private async Task RoundByRoundAsync(RowGroup group)
    {
        var measured = group.Rows.ToDictionary(
            row => row,
            _ => (Etcd: new List<Measurement>(), Ours: new List<Measurement>())
        );
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in Turns(round))
                await TryAsync(group.Title, () =>
                    OnceAsync(group, side, (row, measurement) =>
                        (side == Side.Etcd ? measured[row].Etcd : measured[row].Ours).Add(measurement)
                    )
                );
        }

        foreach (var (row, runs) in measured)
            await ShowAsync(new ComparedRow(group, row, runs.Etcd, runs.Ours));
    }

    private async Task OnceAsync(RowGroup group, Side side, Action<Row, Measurement> add)
    {
        using var cluster = await StartAsync(group, side);
        foreach (var row in group.Rows.Where(row => !row.NeedsRangeStream || cluster.Program.HasRangeStream))
        {
            if (
                !await TryAsync($"{group.Title}: {row.Name}", async () =>
                    add(row, await row.RunAsync(RunOf(cluster, options.WarmUp)))
                )
            )
                break;
        }
    }

    private async Task<MeasuredCluster> StartAsync(RowGroup group, Side side)
    {
        var program = side == Side.Etcd ? options.EtcdPath : options.ServerPath;
        var cluster = await MeasuredCluster.StartAsync(
            program,
            group.Members,
            group.MemoryBytes,
            ServerProgram.Of(program).KubeadmFlags,
            group.UsesTls
        );
        try
        {
            await group.PrepareAsync(cluster);
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    private Task<bool> CompareAsync(RowGroup group, Row row, Func<Side, Task<Measurement>> measure) =>
        TryAsync($"{group.Title}: {row.Name}", async () => await ShowAsync(await RoundsAsync(group, row, measure)));

    /// <summary>
    /// Records a failure to start or measure, and returns false. The run continues, because repeating it takes long.
    /// </summary>
    private async Task<bool> TryAsync(string what, Func<Task> measure)
    {
        try
        {
            await measure();
            return true;
        }
        catch (Exception failed) when (TrialFailure.Is(failed))
        {
            _failed.Add($"{what}: {failed.Message.ReplaceLineEndings(" ").Trim()}");
            return false;
        }
    }

    private async Task ShowAsync(ComparedRow compared)
    {
        _results.Add(compared);
        Console.WriteLine($"{Stopwatch.GetElapsedTime(_started):mm\\:ss} {Line(compared)}");
        foreach (var target in compared.Row.Targets)
            Console.WriteLine($"      {Judged(compared, target)}");
        await WriteAsync();
    }

    // Called after each row, so that an interrupted run keeps its results.
    private Task WriteAsync() =>
        MarkdownReport.WriteAsync(options, _results, _failed, Stopwatch.GetElapsedTime(_started));

    private async Task<ComparedRow> RoundsAsync(RowGroup group, Row row, Func<Side, Task<Measurement>> measure)
    {
        List<Measurement> etcd = [],
            ours = [];
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in Turns(round))
                (side == Side.Etcd ? etcd : ours).Add(await measure(side));
        }

        return new ComparedRow(group, row, etcd, ours);
    }

    /// <summary>The order changes every round, so that neither side always has the warmer machine.</summary>
    private static Side[] Turns(int round) => round % 2 == 0 ? [Side.Etcd, Side.Ours] : [Side.Ours, Side.Etcd];

    private string Line(ComparedRow compared) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{compared.Row.Name}: {options.OtherName} {compared.Etcd(run => run.Figure):n1}, kvstore {compared.Ours(run => run.Figure):n1} {MarkdownReport.Name(compared.Row.Unit)}, ratio {compared.Value(Aspect.Ratio):f2}; cpu {compared.Etcd(run => run.CpuMicros):f1} / {compared.Ours(run => run.CpuMicros):f1} us; p99 {compared.Etcd(run => run.P99Micros):n0} / {compared.Ours(run => run.P99Micros):n0} us; own {compared.Etcd(run => run.OwnMegabytes):n0} / {compared.Ours(run => run.OwnMegabytes):n0} MB"
        );

    private static string Judged(ComparedRow compared, Target target) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"target {target.Text}: {compared.Value(target.Aspect):0.##}, {(compared.Meets(target) ? "met" : $"missed{(target.Bottleneck is { } cause ? $"; the usual limit is {cause.What}" : "")}")}"
        );

    private bool IsWanted(RowGroup group, Row row) =>
        $"{group.Title}: {row.Name}".Contains(options.Only, StringComparison.Ordinal)
        && (!row.Name.Contains("h2load", StringComparison.Ordinal) || H2Load.Program() is not null);

    private RowRun RunOf(MeasuredCluster cluster, TimeSpan warmUp) => new(cluster, options with { WarmUp = warmUp });
}
