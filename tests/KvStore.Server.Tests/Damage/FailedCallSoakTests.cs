using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Fails each call on a file of a start once, in turn, with EIO and with ENOMEM, after an orderly stop and after a
/// kill. No store is replaced, no stack trace is printed, and the member serves its keys after at most one restart.
/// KVSTORE_START_TRIALS is "all", a range of trials such as 100..199, or a regular expression for their calls, such as
/// "stat 3 of .*CURRENT". The numbers differ a little from run to run.
/// </summary>
[Trait("Tier", "soak")]
public sealed class FailedCallSoakTests(ITestOutputHelper output)
{
    /// <summary>Threads race, and some files exist only at some starts. So a start makes most calls, not all.</summary>
    private const double ReachedShareMin = 0.8;

    public static bool IsAskedFor => Chosen is not null;

    private static string? Chosen => Environment.GetEnvironmentVariable("KVSTORE_START_TRIALS");

    [Theory(Skip = "set KVSTORE_START_TRIALS", SkipUnless = nameof(IsAskedFor))]
    [InlineData(DiskError.InputOutput, false)]
    [InlineData(DiskError.NoMemory, false)]
    [InlineData(DiskError.InputOutput, true)]
    [InlineData(DiskError.NoMemory, true)]
    public async Task Start_WithEachCallFailingInTurn_CostsOneRestartAtMost(DiskError error, bool isAfterKill)
    {
        using var cluster = await FailedCallCluster.StartAsync();
        var calls = await cluster.ListCallsAsync(isAfterKill);
        output.WriteLine($"a start makes {calls.Count} calls");
        var results = new List<TrialResult>();

        foreach (var (number, call) in calls.Index().Where(static listed => IsChosen(listed.Index, listed.Item)))
        {
            var trial = new StartTrial(call, error, isAfterKill);
            var result = await cluster.RunAsync(trial);
            results.Add(result);
            output.WriteLine($"trial {number}: {trial}: {Describe(result)}");
            if (result.Faults.Count > 0)
                output.WriteLine(cluster.Log);
        }

        foreach (var (outcome, count) in results.CountBy(Describe))
            output.WriteLine($"{count} of {results.Count} trials: {outcome}");
        results.SelectMany(static result => result.Faults).Should().BeEmpty();
        var reached = results.Count(static result => result.WasReached);
        reached.Should().BeGreaterThan((int)(ReachedShareMin * results.Count));
    }

    private static bool IsChosen(int number, FileCall call)
    {
        var isRange = Regex.IsMatch(Chosen!, @"^\d+\.\.\d+$");
        if (!isRange)
            return Chosen == "all" || Regex.IsMatch(call.ToString(), Chosen!);
        var ends = Array.ConvertAll(Chosen!.Split(".."), static end => int.Parse(end, CultureInfo.InvariantCulture));
        return ends[0] <= number && number <= ends[1];
    }

    private static string Describe(TrialResult result) =>
        result switch
        {
            { Faults.Count: > 0 } => "WRONG: " + string.Join(", ", result.Faults),
            { WasReached: false } => "the start did not make this call",
            { NeededRestart: true } => "served after a restart",
            _ => "served at once",
        };
}
