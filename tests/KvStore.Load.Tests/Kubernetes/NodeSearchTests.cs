using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class NodeSearchTests
{
    [Theory]
    [InlineData(2600, 2500, 1000, 2000, 4000, 3000, 2500, 2500, 2500)]
    [InlineData(300, 250, 1000, 500, 250, 375, 312, 250, 250)]
    [InlineData(9000, 5000, 1000, 2000, 4000, 5000, 5000, 5000)]
    [InlineData(99, null, 1000, 500, 250, 125, 100)]
    public void Search_DoublesOrHalves_NarrowsTheGap_AndRepeatsOnlyTheResult(
        int carried,
        int? found,
        params int[] sizes
    )
    {
        var search = new NodeSearch(first: 1000, least: 100, most: 5000, steps: 2, factor: 2);
        var tried = new List<int>();

        while (search.Next is { } nodes)
        {
            tried.Add(nodes);
            search.Note(passed: nodes <= carried);
        }

        tried.Should().Equal(sizes);
        search.LargestPassed.Should().Be(found);
    }

    // A negative size is a trial that fails.
    [Theory]
    [InlineData(600, 900, -1350, -900, 600, 600, 600)]
    [InlineData(900, 900, 1350, -2025, 1350, -1350, 900, 900)]
    [InlineData(null, -900, 600, 600, -600)]
    public void Size_ThatFailsARepetition_IsOutAtOnce(int? found, params int[] trials)
    {
        var search = new NodeSearch(first: 900, least: 600, most: 5000, steps: 0, factor: 1.5);

        foreach (var trial in trials)
        {
            (search.Next, search.LargestPassed).Should().Be((Math.Abs(trial), null));
            search.Note(passed: trial > 0);
        }

        (search.Next, search.LargestPassed).Should().Be((null, found));
    }
}
