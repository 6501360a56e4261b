using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class NodeSearchTests
{
    [Theory]
    [InlineData(2600, 2500, 1000, 2000, 4000, 3000, 2500)]
    [InlineData(300, 250, 1000, 500, 250, 375, 312)]
    [InlineData(9000, 5000, 1000, 2000, 4000, 5000)]
    [InlineData(99, null, 1000, 500, 250, 125, 100)]
    public void Search_DoublesOrHalves_AndThenNarrowsTheGap(int carried, int? found, params int[] sizes)
    {
        var search = new NodeSearch(first: 1000, least: 100, most: 5000, steps: 2);
        var tried = new List<int>();

        while (search.Next is { } nodes)
        {
            tried.Add(nodes);
            search.Note(passed: nodes <= carried);
        }

        tried.Should().Equal(sizes);
        search.LargestPassed.Should().Be(found);
    }
}
