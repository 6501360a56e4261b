using System.Diagnostics;
using System.Globalization;
using KvStore.Primitives;

namespace KvStore.RocksDb.Tests;

/// <summary>
/// D7 for the store, on which M1 relies: a killed process loses only a suffix of its batches, and no flushed batch.
/// </summary>
/// <remarks>
/// A killed process's writes stay in the page cache, so these tests check the order of RocksDB's writes, not their
/// durability. The simulator checks durability for our own files.
/// </remarks>
public sealed class RocksOrderedStoreKillTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    /// <summary>
    /// Each round kills the writing child process during a random flush or right after it, and then reopens and checks
    /// the store.
    /// </summary>
    [Theory]
    [InlineData(1, 7, StoreLayout.Unified)]
    [InlineData(2, 100, StoreLayout.Unified)]
    [InlineData(3, 1500, StoreLayout.Unified)]
    [InlineData(1, 7, StoreLayout.Split)]
    [InlineData(2, 100, StoreLayout.Split)]
    [InlineData(3, 1500, StoreLayout.Split)]
    public void Store_KilledAgainAndAgain_IsAPrefixThatHoldsEveryFlush(int seed, int flushEvery, StoreLayout layout)
    {
        var prng = new Prng((ulong)seed);
        var directory = _scratch.NewPath();
        RocksOrderedStore.Open(directory, new RocksStoreOptions { Layout = layout }).Dispose();
        var flushed = 0;
        for (var round = 0; round < 4; round++)
        {
            flushed = Math.Max(flushed, RunAndKill(directory, flushEvery, reports: 1 + prng.Below(12)));
            using var store = RocksOrderedStore.Open(directory, RocksOrderedStoreContractTests.Small);
            var last = NumberedBatches.AssertIsAPrefix(store);
            last.Should().BeGreaterThanOrEqualTo(flushed, $"flushed {flushed}, found {last}");
            flushed = last;
        }
    }

    /// <returns>The number of the last batch that the child process reported as flushed.</returns>
    private static int RunAndKill(string directory, int flushEvery, int reports)
    {
        var start = new ProcessStartInfo(
            Environment.ProcessPath is { } host && Path.GetFileNameWithoutExtension(host) == "dotnet" ? host : "dotnet"
        )
        {
            RedirectStandardOutput = true,
            ArgumentList =
            {
                "exec",
                typeof(Program).Assembly.Location,
                "write-until-killed",
                directory,
                flushEvery.ToString(CultureInfo.InvariantCulture),
            },
        };
        using var child = Process.Start(start)!;
        var flushed = 0;
        for (var report = 0; report < reports; report++)
        {
            var words = child.StandardOutput.ReadLine()?.Split(' ');
            words.Should().NotBeNull();
            if (words[0] == "flushed")
                flushed = int.Parse(words[1], CultureInfo.InvariantCulture);
        }

        child.Kill();
        child.WaitForExit();
        return flushed;
    }
}
