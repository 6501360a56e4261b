namespace KvStore.Architecture.Tests;

/// <summary>
/// A test waits for what it expects, never for time to pass (docs/internals/STYLE.md, 23): a sleep is too short on a
/// busy machine and too long on any other.
/// </summary>
public sealed class SleepTests
{
    // The strings are split so that the search does not match this file.
    private static readonly string[] _sleeps = ["Task." + "Delay(", "Thread." + "Sleep("];

    /// <summary>Files that let time pass all the same: how often, and why.</summary>
    private static readonly Dictionary<string, (int Times, string Reason)> Explained = new(StringComparer.Ordinal)
    {
        ["tests/KvStore.Grpc.Tests/Hosts/TestMethods.cs"] = (1, "a handler that never answers: it ends with its call"),
        ["tests/KvStore.Api.Tests/WatchServiceTests.cs"] = (
            1,
            "asks again, up to a limit, whether the lane has forgotten a stream; the lane tells nobody"
        ),
        ["tests/KvStore.Server.Tests/Hangs/HangRounds.cs"] = (
            2,
            "when a fault begins and how long it lasts are the input of the test"
        ),
        ["tests/KvStore.Testing/Network/FaultyLink.cs"] = (2, "the delay of bytes is the fault that the link makes"),
        ["tests/KvStore.Server.Tests/Cluster/OverwriteLoad.cs"] = (
            2,
            "the rates of writes and of compactions are the input of the test"
        ),
        ["tests/KvStore.Server.Tests/Cluster/KubernetesHourTests.cs"] = (
            1,
            "when each fault begins is the input of the test"
        ),
        ["tests/KvStore.Server.Tests/Networks/SiteTests.cs"] = (
            3,
            "how long a site is cut off, and how long its link works, are the input of the test"
        ),
        ["tests/KvStore.Benchmarks/Rows/LargeRows.cs"] = (
            1,
            "a load with a rate makes up for the calls that were held up, and is measured meanwhile"
        ),
        ["tests/KvStore.Benchmarks/Rows/LargeStoreRows.cs"] = (
            1,
            "a disk that was just written gigabytes needs time, and shows nothing to wait for"
        ),
    };

    [Fact]
    public void Tests_DoNotSleep()
    {
        var found =
            from file in Checkout.Sources("tests")
            let name = Path.GetRelativePath(Checkout.Root, file)
            let times = File.ReadLines(file).Count(IsSleep)
            where times > (Explained.TryGetValue(name, out var explained) ? explained.Times : 0)
            select $"{name}: {times}";
        found.Should().BeEmpty();
    }

    [Fact]
    public void ExplainedSleeps_AreStillThere()
    {
        var gone =
            from entry in Explained
            let path = Path.Combine(Checkout.Root, entry.Key)
            where !File.Exists(path) || File.ReadLines(path).Count(IsSleep) < entry.Value.Times
            select entry.Key;
        gone.Should().BeEmpty();
    }

    private static bool IsSleep(string line) => _sleeps.Any(sleep => line.Contains(sleep, StringComparison.Ordinal));
}
