using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// Runs whole members in the simulator. Reproduce a failure with <c>./build.sh simulate --seed N --lines</c>, and add
/// its seed here as a regression test.
/// </summary>
public sealed class NodeRunTests
{
    /// <summary>A quick sample: <see cref="ManySeedsTests"/> runs twenty times as many seeds.</summary>
    [Fact]
    public void Seeds_FaultsOfEveryKind_SafeAndLive()
    {
        var results = Enumerable.Range(1, 10).Select(static seed => NodeRun.Run((ulong)seed));

        results.Should().OnlyContain(result => result.Failure == null);
    }

    /// <summary>Regression seeds: a member joined late, and its snapshot arrived before its first tick.</summary>
    [Theory]
    [InlineData(7011668)]
    [InlineData(7013763)]
    public void Seed_ThatFailedOnce_Passes(ulong seed) => NodeRun.Run(seed).Failure.Should().BeNull();
}
