namespace KvStore.Server.Tests;

public sealed class ScrapeCountsTests
{
    [Fact]
    public void Requests_ForTheMetrics_AreCountedAsByPrometheus()
    {
        var scrapes = new ScrapeCounts();
        Samples(scrapes).Should().Equal("1", "0", "0", "0");
        Invoking(() => scrapes.Answer(static _ => throw new InvalidOperationException()))
            .Should()
            .ThrowExactly<InvalidOperationException>();
        Samples(scrapes).Should().Equal("1", "1", "1", "0");
    }

    /// <summary>
    /// Returns the counts of scrapes that are in flight, and that were answered with 200, 500 and 503.
    /// </summary>
    private static string[] Samples(ScrapeCounts scrapes)
    {
        var lines = scrapes.Answer(static _ => { }).Split('\n');
        string[] names =
        [
            "promhttp_metric_handler_requests_in_flight ",
            "promhttp_metric_handler_requests_total{code=\"200\"} ",
            "promhttp_metric_handler_requests_total{code=\"500\"} ",
            "promhttp_metric_handler_requests_total{code=\"503\"} ",
        ];
        return
        [
            .. names.Select(name =>
                lines.Single(line => line.StartsWith(name, StringComparison.Ordinal))[name.Length..]
            ),
        ];
    }
}
