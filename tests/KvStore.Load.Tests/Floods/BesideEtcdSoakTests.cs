using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

/// <summary>
/// Gives etcd and KvStore the same calls under the same <see cref="Conditions"/>. KVSTORE_CONDITIONS is `all`, or a
/// comma-separated list of scenario names.
/// </summary>
[Trait("Tier", "soak")]
public sealed class BesideEtcdSoakTests(ITestOutputHelper output)
{
    private static readonly string? _names = Environment.GetEnvironmentVariable("KVSTORE_CONDITIONS");

    public static bool IsAskedFor => _names is not null;

    public static TheoryData<string> Names => [.. _names is null or "all" ? AllNames : _names.Split(',')];

    private static IEnumerable<string> AllNames => Conditions.All.Select(static condition => condition.Name);

    [Theory(Skip = "set KVSTORE_CONDITIONS", SkipUnless = nameof(IsAskedFor), DisableDiscoveryEnumeration = true)]
    [MemberData(nameof(Names))]
    public async Task Calls_ThatAllSucceedOnEtcd_AllSucceedOnKvStore(string name)
    {
        name.Should().BeOneOf(AllNames);
        var condition = Conditions.All.Single(row => row.Name == name);
        var baseline = ServerProgram.Of(LoadedPrograms.Baseline);

        var theirRun = condition.RunAsync(LoadedPrograms.Baseline);
        if (condition.IsBusy)
            await theirRun;
        var results = await Task.WhenAll(theirRun, condition.RunAsync(LoadedPrograms.Server));
        var theirs = results[0];
        var ours = results[1];

        output.WriteLine($"{name}, on {baseline.VersionLine}:{Lines(theirs)}");
        output.WriteLine($"{name}, on the tested server:{Lines(ours)}");
        Assert.SkipWhen(!baseline.IsEtcd && !AllSucceeded(theirs), $"{name}: calls failed on the earlier release");
        Assert.True(AllSucceeded(theirs), $"calls failed on etcd, so this row compares nothing:{Lines(theirs)}");
        Assert.True(AllSucceeded(ours), $"calls failed only on the tested server:{Lines(ours)}");
        foreach (var groups in results)
        {
            var longestMillis = groups.Max(static group => group.Millis(100));
            longestMillis.Should().BeGreaterThan(condition.LongestMillisMin, "the condition must slow both servers");
        }
    }

    private static bool AllSucceeded(GroupResult[] groups) => groups.All(static group => group.AllSucceeded);

    private static string Lines(GroupResult[] groups) => string.Concat(groups.Select(static group => $"\n- {group}"));
}
