using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// Finds the rate of puts that a cluster carries, offers multiples of that rate on a fixed schedule, and prints what
/// becomes of the puts. The sides take turns, each on a fresh cluster.
/// </summary>
internal sealed class OverloadComparison(OverloadOptions options)
{
    /// <summary>The puts overwrite keys whose values have this size in all.</summary>
    private const int LiveBytes = 100_000_000;

    private const int KeysMax = 10_000;

    public async Task<int> RunAsync()
    {
        foreach (var line in Machine.Lines())
            Console.WriteLine(line);
        foreach (var side in options.Sides)
            Console.WriteLine($"{options.ProgramOf(side)}: {ServerProgram.Of(options.ProgramOf(side)).VersionLine}");
        Console.WriteLine(OverloadReport.Legend(options));
        var rounds = options.Sides.ToDictionary(static side => side, static _ => new List<StepResult[]>());
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in round % 2 == 0 ? options.Sides : options.Sides.Reverse())
            {
                Console.WriteLine(Invariant($"\n{options.ProgramOf(side)}, round {round + 1}:\n"));
                rounds[side].Add(await MeasureAsync(side));
            }
        }

        foreach (var side in options.Sides.Where(_ => options.Rounds > 1))
        {
            Console.WriteLine(Invariant($"\n{options.ProgramOf(side)}, medians of {options.Rounds} rounds:\n"));
            Console.WriteLine(OverloadReport.Table(rounds[side]));
        }

        return 0;
    }

    private async Task<StepResult[]> MeasureAsync(Side side)
    {
        var keys = new KeySpace
        {
            Prefix = "overload/",
            Count = Math.Min(KeysMax, LiveBytes / options.ValueBytes),
            ValueBytes = options.ValueBytes,
        };
        var program = options.ProgramOf(side);
        using var cluster = await MeasuredCluster.StartAsync(
            program,
            options.Members,
            further: ServerProgram.Of(program).KubeadmFlags,
            usesTls: options.UsesTls
        );
        using var generator = new OverloadGenerator(
            cluster,
            new PutBodies(keys),
            options.Connections,
            onEnded: static _ => { }
        );
        using var channels = new Channels(cluster, connections: 1, members: 1);
        var compactions = Compactions.Start(channels.All[0], generator, Compactions.Interval);
        StepResult[] steps;
        await using (compactions)
            steps = await StepsAsync(generator);

        Console.WriteLine(OverloadReport.Table([steps]));
        foreach (var note in steps.SelectMany(OverloadReport.Notes))
            Console.WriteLine($"- {note}");
        Console.WriteLine($"- {compactions}");
        return steps;
    }

    private async Task<StepResult[]> StepsAsync(OverloadGenerator generator)
    {
        var limit = await generator.FindLimitAsync(options.Callers, options.Seconds);
        StepPlan Times(string name, double factor) =>
            new(name, options.Seconds) { PerSecond = factor * limit.Step.DonePerSecond };
        var half = await generator.OfferAndDrainAsync(Times("half", 0.5));
        var once = await generator.OfferAndDrainAsync(Times("once", 1));
        var twice = await generator.OfferAndDrainAsync(Times("twice", 2));
        var fourTimes = await generator.OfferAsync(Times("four times", 4));
        var again = await generator.ReturnToAsync(half, options.Seconds);
        return [limit, half, once, twice, fourTimes, again];
    }
}
