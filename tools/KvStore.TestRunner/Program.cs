namespace KvStore.TestRunner;

/// <summary>Runs test projects that are built. Without names, it runs all projects.</summary>
internal static class Program
{
    private const string Usage =
        "usage: kvstore-tests [--times] test|e2e|soak:CLASS[,CLASS...] TESTS_FOLDER [PROJECT...]";

    public static async Task<int> Main(string[] args)
    {
        if (
            args.Where(word => word != "--times").ToArray() is not [var which, var folder, .. var names]
            || SelectionOf(which) is not { } selection
        )
        {
            await Console.Error.WriteLineAsync(Usage);
            return 2;
        }

        using var limit = new CancellationTokenSource(selection.RunLimit);
        var runs = await new Schedule(TestProject.Find(folder, names), selection, Console.Out).RunAsync(limit.Token);
        if (args.Contains("--times"))
            TimesReport.Write(runs, Console.Out);
        var twice = runs.SelectMany(run => run.Times.Select(test => test.Name).Distinct())
            .CountBy(name => name)
            .Where(test => test.Value > 1)
            .ToList();
        twice.ForEach(test => Console.WriteLine($"{test.Key} ran both beside others and alone"));
        var passed = runs.Sum(run => run.Passed);
        var failed = runs.Sum(run => run.Failed) + twice.Count;
        Console.WriteLine($"{passed} passed, {failed} failed, {runs.Sum(run => run.Skipped)} skipped");
        return failed == 0 && passed != 0 ? 0 : 1;
    }

    private static Selection? SelectionOf(string word) =>
        word.Split(':') switch
        {
            ["test"] => Selection.Test,
            ["e2e"] => Selection.EndToEnd,
            ["soak", var classes] => Selection.Soak(classes.Split(',')),
            _ => null,
        };
}
