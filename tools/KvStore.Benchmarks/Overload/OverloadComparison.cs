using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// Finds the rate of puts that a cluster carries, offers multiples of that rate on a fixed schedule, and prints what
/// becomes of the puts and of a quiet client. The sides take turns, each on a fresh cluster.
/// </summary>
internal sealed class OverloadComparison(OverloadOptions options)
{
    /// <summary>The puts overwrite keys whose values have this size in all.</summary>
    private const int LiveBytes = 100_000_000;

    private const int KeysMax = 10_000;

    private readonly List<QuietStep> _quietSteps = [];

    /// <summary>The exit code: 1 if a trial broke off.</summary>
    public async Task<int> RunAsync()
    {
        var servers = options.Servers;
        Console.WriteLine(servers.Describe());
        Console.WriteLine(OverloadReport.Legend(options));
        var rounds = servers.Sides.ToDictionary(static side => side, static _ => new List<StepResult[]>());
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in servers.Turns(round))
            {
                Console.WriteLine(Invariant($"\n{Lineup.NameOf(side)}, round {round + 1}:\n"));
                try
                {
                    rounds[side].Add(await MeasureAsync(side));
                }
                catch (Exception failed) when (TrialFailure.Is(failed))
                {
                    Console.WriteLine(
                        $"- {Lineup.NameOf(side)} lost this round: {TrialFailure.LogAndDescribe(failed)}"
                    );
                }
            }
        }

        foreach (var side in servers.Sides.Where(side => rounds[side].Count > 1))
        {
            Console.WriteLine(Invariant($"\n{Lineup.NameOf(side)}, medians of {rounds[side].Count} rounds:\n"));
            Console.WriteLine(OverloadReport.Table(rounds[side]));
        }

        Console.WriteLine($"\n{QuietReport.Table(_quietSteps)}\n{QuietReport.Legend}");
        return rounds.Values.All(done => done.Count == options.Rounds) ? 0 : 1;
    }

    private async Task<StepResult[]> MeasureAsync(Side side)
    {
        var keys = new KeySpace
        {
            Prefix = "overload/",
            Count = Math.Min(KeysMax, LiveBytes / options.ValueBytes),
            ValueBytes = options.ValueBytes,
        };
        var program = options.Servers.ProgramOf(side);
        using var cluster = await MeasuredCluster.StartAsync(
            program,
            options.Members,
            further: ServerProgram.Of(program).KubeadmFlags,
            usesTls: options.UsesTls
        );
        cluster.PinFiles();
        // The quiet calls are awaited at the end, because the last step must follow the one before without a pause.
        Dictionary<OverloadStep, Task<GroupResult>> quietRuns = [];
        using var generator = new OverloadGenerator(
            cluster,
            new PutBodies(keys),
            options.Connections,
            onEnded: static _ => { }
        )
        {
            OnStepBegun = step => quietRuns.Add(step, CallerGroup.Quiet.RunAsync(cluster, step.Duration)),
        };
        using var channels = new Channels(cluster, connections: 1, members: 1);
        var compactions = Compactions.Start(channels.All[0], generator, Compactions.Interval);
        StepResult[] steps;
        await using (compactions)
            steps = await StepsAsync(cluster, generator);

        Console.WriteLine(OverloadReport.Table([steps]));
        Console.WriteLine($"- compactions: {compactions.Done} done, and {compactions.Failures.Count} failed");
        foreach (var shortfall in steps.SelectMany(OverloadReport.Shortfalls))
            Console.WriteLine($"- {shortfall}");
        foreach (var error in steps.SelectMany(OverloadReport.Errors).Concat(compactions.Failures))
            await Console.Error.WriteLineAsync(error);
        foreach (var (name, step) in steps)
        {
            var quiet = await quietRuns[step];
            _quietSteps.Add(new QuietStep(side, name, step.DonePerSecond, quiet.Load));
            if (!quiet.AllSucceeded)
                await Console.Error.WriteLineAsync($"{name}: {quiet}");
        }

        return steps;
    }

    private async Task<StepResult[]> StepsAsync(MeasuredCluster cluster, OverloadGenerator generator)
    {
        var limit = await generator.FindLimitAsync(options.Callers, options.Seconds);
        var crowded = new StepPlan(Invariant($"{options.Crowd:N0} callers"), options.Seconds)
        {
            Callers = options.Crowd,
        };
        var crowd = await generator.OfferAndDrainAsync(crowded);
        if (!options.HasSchedules)
            return [limit, crowd];

        // A server may still work on puts that have timed out, and the next step defines what is normal.
        await cluster.SettleAsync();
        StepPlan Times(string name, double factor) =>
            new(name, options.Seconds) { PerSecond = factor * limit.Step.DonePerSecond };
        var half = await generator.OfferAndDrainAsync(Times("half", 0.5));
        var once = await generator.OfferAndDrainAsync(Times("once", 1));
        var twice = await generator.OfferAndDrainAsync(Times("twice", 2));
        var fourTimes = await generator.OfferAsync(Times("four times", 4));
        var again = await generator.ReturnToAsync(half, options.Seconds);
        return [limit, crowd, half, once, twice, fourTimes, again];
    }
}
