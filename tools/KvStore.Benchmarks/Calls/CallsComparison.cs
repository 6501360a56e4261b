using System.Diagnostics;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>Measures each kind of call on all sides, turn by turn, and prints one table.</summary>
internal sealed class CallsComparison(CallsOptions options)
{
    /// <summary>The order matters: a compaction ends the history, and authentication stays enabled.</summary>
    public static IReadOnlyList<CallRow> AllRows { get; } =
    [
        .. ReadRows.All,
        .. WriteRows.All,
        .. LeaseRows.All,
        .. WatchRows.All,
        .. CoordinationRows.All,
        .. HttpRows.All,
        ReadRows.Get.ThroughProxy(),
        ReadRows.SerializableGet.ThroughProxy(),
        ReadRows.List.ThroughProxy(),
        WriteRows.Put.ThroughProxy(),
        WatchRows.Create.ThroughProxy(),
        WatchRows.CatchUp.ThroughProxy(),
        WatchRows.AmongPrefixes.ThroughProxy(),
        WatchRows.ManyWatchers.ThroughProxy(),
        .. CommandLineRows.All,
        .. MaintenanceRows.All,
        .. UserRows.All,
    ];

    /// <summary>The exit code: 1 if a row has failed.</summary>
    public Task<int> RunAsync(TextWriter output) => RunAsync(AllRows, output);

    public async Task<int> RunAsync(IReadOnlyList<CallRow> rows, TextWriter output)
    {
        var wanted = rows.Where(row => row.Name.Contains(options.Only, StringComparison.Ordinal)).ToList();
        if (wanted.Count == 0)
        {
            var names = string.Join('\n', rows.Select(static row => row.Name));
            throw new ArgumentException($"no row's name contains '{options.Only}'; there are:\n{names}");
        }

        await output.WriteLineAsync(options.Servers.Describe());
        await output.WriteLineAsync($"{CallsReport.Legend(options)}\n");

        var clock = Stopwatch.StartNew();
        Dictionary<Side, CallTarget> targets = [];
        List<CallResult> results = [];
        try
        {
            foreach (var side in options.Servers.Sides)
                targets[side] = await CallTarget.StartAsync(side, options);
            foreach (var row in wanted)
            {
                await Console.Error.WriteLineAsync(Invariant($"{clock.Elapsed:h\\:mm\\:ss} {row.Name}"));
                results.Add(await MeasureAsync(row, targets));
            }
        }
        catch (Exception failed) when (TrialFailure.Is(failed))
        {
            await output.WriteLineAsync($"The servers could not be prepared: {TrialFailure.LogAndDescribe(failed)}.");
            return 1;
        }
        finally
        {
            foreach (var target in targets.Values)
                target.Dispose();
        }

        await output.WriteLineAsync(new CallsReport(options.Servers.Sides, results).Text());
        return results.Exists(static result => result.HasFailed) ? 1 : 0;
    }

    /// <summary>A failed turn ends its row. The other rows still run.</summary>
    private async Task<CallResult> MeasureAsync(CallRow row, Dictionary<Side, CallTarget> targets)
    {
        List<Turn> turns = [];
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in options.Servers.Turns(round))
            {
                var turn = new Turn(side, round);
                try
                {
                    turns.Add(turn with { Result = await targets[side].MeasureAsync(row) });
                }
                catch (Exception failed) when (TrialFailure.Is(failed))
                {
                    return new CallResult(row.Name, [turn with { Failure = TrialFailure.LogAndDescribe(failed) }]);
                }
            }
        }

        return new CallResult(row.Name, turns);
    }
}
