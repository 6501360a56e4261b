using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// Whole members in the simulated world. A failing seed is reproduced by <c>./build.sh simulate --seed N --lines</c>; a
/// found defect leaves its seed here.
/// </summary>
public sealed class NodeRunTests
{
    /// <summary><see cref="ManySeedsTests"/> runs twenty times as many.</summary>
    [Fact]
    public void Seeds_FaultsOfEveryKind_SafeAndLive()
    {
        var results = Enumerable.Range(1, 10).Select(static seed => NodeRun.Run((ulong)seed));

        results.Should().OnlyContain(result => result.Failure == null);
    }

    /// <summary>At 3d73959, a member joined late in these, and its snapshot arrived before its first tick.</summary>
    [Theory]
    [InlineData(7011668)]
    [InlineData(7013763)]
    public void Seed_ThatFailedOnce_Passes(ulong seed) => NodeRun.Run(seed).Failure.Should().BeNull();
}
