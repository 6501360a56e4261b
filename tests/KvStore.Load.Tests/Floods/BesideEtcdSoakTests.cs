using System.Globalization;
using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

/// <summary>
/// Gives etcd and KvStore the same calls under the same conditions. KVSTORE_CONDITIONS is a comma-separated list of
/// names from <see cref="Conditions"/> and seeds for <see cref="ConditionDraw"/>. In that list, `fixed` stands for all
/// names, `drawn` for the seeds from KVSTORE_SEED on, and `all` for both.
/// </summary>
[Trait("Tier", "soak")]
public sealed class BesideEtcdSoakTests(ITestOutputHelper output)
{
    private const int DrawnCount = 40;

    private static readonly string? _names = Environment.GetEnvironmentVariable("KVSTORE_CONDITIONS");

    public static bool IsAskedFor => _names is not null;

    public static TheoryData<string> Names => [.. (_names ?? "fixed").Split(',').SelectMany(Expand)];

    private static IEnumerable<string> FixedNames => Conditions.All.Select(static condition => condition.Name);

    private static int FirstSeed =>
        int.Parse(Environment.GetEnvironmentVariable("KVSTORE_SEED") ?? "1", CultureInfo.InvariantCulture);

    private static IEnumerable<string> Seeds =>
        Enumerable.Range(FirstSeed, DrawnCount).Select(static seed => $"{seed}");

    [Theory(Skip = "set KVSTORE_CONDITIONS", SkipUnless = nameof(IsAskedFor), DisableDiscoveryEnumeration = true)]
    [MemberData(nameof(Names))]
    public Task Calls_ThatAllSucceedOnEtcd_AllSucceedOnKvStore(string name) =>
        ulong.TryParse(name, out var seed) ? CompareDrawnAsync(seed) : CompareFixedAsync(name);

    private static IEnumerable<string> Expand(string name) =>
        name switch
        {
            "all" => [.. FixedNames, .. Seeds],
            "fixed" => FixedNames,
            "drawn" => Seeds,
            _ => [name],
        };

    private async Task CompareDrawnAsync(ulong seed)
    {
        var condition = ConditionDraw.Of(seed);
        output.WriteLine($"{seed}: {condition}");

        var (theirs, ours) = await RunBothAsync($"{seed}", condition.RunAsync, inTurn: false);

        Assert.SkipUnless(AllSucceeded(theirs), $"{seed}: calls failed on the baseline, so this draw compares nothing");
        Assert.True(AllSucceeded(ours), $"calls failed only on the tested server:{Lines(ours)}");
    }

    private async Task CompareFixedAsync(string name)
    {
        name.Should().BeOneOf(FixedNames);
        var condition = Conditions.All.Single(row => row.Name == name);
        var baseline = ServerProgram.Of(LoadedPrograms.Baseline);

        var (theirs, ours) = await RunBothAsync(name, condition.RunAsync, inTurn: condition.IsBusy);

        Assert.SkipWhen(!baseline.IsEtcd && !AllSucceeded(theirs), $"{name}: calls failed on the earlier release");
        Assert.True(AllSucceeded(theirs), $"calls failed on etcd, so this row compares nothing:{Lines(theirs)}");
        Assert.True(AllSucceeded(ours), $"calls failed only on the tested server:{Lines(ours)}");
        foreach (var groups in new[] { theirs, ours })
        {
            var longestMillis = groups.Max(static group => group.Millis(100));
            longestMillis.Should().BeGreaterThan(condition.LongestMillisMin, "the condition must slow both servers");
        }
    }

    private async Task<(GroupResult[] Theirs, GroupResult[] Ours)> RunBothAsync(
        string name,
        Func<string, Task<GroupResult[]>> run,
        bool inTurn
    )
    {
        var theirRun = run(LoadedPrograms.Baseline);
        if (inTurn)
            await theirRun;
        var results = await Task.WhenAll(theirRun, run(LoadedPrograms.Server));
        output.WriteLine($"{name}, on {ServerProgram.Of(LoadedPrograms.Baseline).VersionLine}:{Lines(results[0])}");
        output.WriteLine($"{name}, on the tested server:{Lines(results[1])}");
        return (results[0], results[1]);
    }

    private static bool AllSucceeded(GroupResult[] groups) => groups.All(static group => group.AllSucceeded);

    private static string Lines(GroupResult[] groups) => string.Concat(groups.Select(static group => $"\n- {group}"));
}
