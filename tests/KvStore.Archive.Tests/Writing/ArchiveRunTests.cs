using KvStore.Simulation;

namespace KvStore.Archive.Tests;

/// <summary>A failing seed is reproduced by <c>./build.sh simulate --archive --seed N --lines</c>.</summary>
[Trait("Tier", "e2e")]
public sealed class ArchiveRunTests
{
    private const int Seeds = 12;

    [Fact]
    public void Seeds_WithAFaultyStoreAndChangingLeaders_RestoreWhatMembersHad()
    {
        var results = Enumerable.Range(1, Seeds).Select(static seed => NodeRun.RunWithArchive((ulong)seed)).ToList();

        results.Should().OnlyContain(result => result.Failure == null);
        results.SelectMany(result => result.Reached.Keys).Should().Contain(ArchiveRun.Minimums.Keys);
        results.Sum(result => result.Reached["a restored state was compared"]).Should().BeGreaterThan(100);
        NodeRun.RunWithArchive(1).TranscriptHash.Should().Be(results[0].TranscriptHash);
    }
}
