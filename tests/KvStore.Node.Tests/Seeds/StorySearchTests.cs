using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// FENCE-1, FENCE-2, FENCE-3. <c>./build.sh soak stories</c> searches deeper, and <c>./build.sh simulate --story
/// TEXT</c> shows the events of one story.
/// </summary>
public sealed class StorySearchTests
{
    [Fact]
    public void AllStoriesOfTwoSteps_KeepTheRules()
    {
        var search = new StorySearch(seed: 1);

        search.Run(depth: 2, TextWriter.Null);

        search.Failures.Select(static failed => $"{failed.Plot}: {failed.Failure}").Should().BeEmpty();
        search.Stories.Should().BeGreaterThan(500);
        search
            .Reached.Should()
            .ContainKeys("a fence was lifted by the peers", "way out: recover", "way out: remove and add");
    }

    /// <summary>Each of these stories has shown a fault, or needs a condition that no shorter story needs.</summary>
    [Theory]
    [InlineData("grow from m1; stop all; boot m1 without its disk; start all; stop m2")]
    [InlineData("grow from m1; boot m1 without its disk; stop m2; stop m3")]
    [InlineData("found together; boot m1 without its disk; stop m2; stop m3")]
    [InlineData("grow from m1; remove and add m3; revert m3 to the common copy; revert m1 to when it was alone")]
    [InlineData("found together; stop all; boot m1 without its disk; start all; recover m2")]
    [InlineData("found together; stop all; boot m1 without its disk; restore m2 alone; boot m3 without its disk")]
    [InlineData("found together; recover m1; remove and add m2; revert m1 by one step; revert m1 by one step")]
    [InlineData("grow from m1; recover m1; remove and add m2; remove and add m3; revert m1 to when it was alone")]
    [InlineData("grow from m1; revert m2 to the common copy; boot m1 without its disk; remove and add m3")]
    public void LongerStory_KeepsTheRules(string text)
    {
        var result = Story.Play(StoryPlot.TryParse(text)!, seed: 1);

        result.Failure.Should().BeNull();
        result.Reached.Should().ContainKey("a directory was fenced");
    }

    /// <summary>The emptied member serves alone, and its restarts have raised its term above the real one.</summary>
    [Fact]
    public void Advice_NeverPrefersAnEmptiedMember()
    {
        const string Text =
            "grow from m1; stop all; boot m1 without its disk; stop m1; start m1; stop m1; start all; stop m3";

        var result = Story.Play(StoryPlot.TryParse(Text)!, seed: 1);

        result.Failure.Should().BeNull();
        result.Reached.Should().ContainKey("way out: recover");
    }

    [Fact]
    public void RemovedMember_BesideAnEmptiedOne_IsNotAddedToIt()
    {
        const string Text = "grow from m1; remove and add m2; revert m2 to the common copy; boot m1 without its disk";

        Story.Play(StoryPlot.TryParse(Text)!, seed: 1).Failure.Should().BeNull();
    }

    [Fact]
    public void MemberBetweenTwoRestoresOfOneBackup_StaysWithOneOfThem()
    {
        const string Text = "found together; restore m1 alone; restore m2 alone; restore m1 alone; restore m3 alone";

        var results = Enumerable.Range(1, 20).Select(seed => Story.Play(StoryPlot.TryParse(Text)!, (ulong)seed));

        results.Select(static result => result.Failure).Should().AllBe(null);
    }
}
