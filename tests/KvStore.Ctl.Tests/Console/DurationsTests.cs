namespace KvStore.Ctl.Tests;

public sealed class DurationsTests
{
    [Fact]
    public void Between_AddsUpTheLabels_AndCountsOnlyWhatIsNew()
    {
        var earlier = Page(Series("Put", 500, 500, 500, seconds: 0.25));
        var later = Page(Series("Put", 550, 590, 590, seconds: 0.5) + Series("Txn", 0, 10, 10, seconds: 0.25));
        var durations = Durations.Between(earlier, later, "t")!;
        durations.MeanMillis.Should().BeApproximately(5, 1e-9);
        durations.P99Millis.Should().BeApproximately(1 + (9 * 49 / 50.0), 1e-9);
    }

    [Fact]
    public void Between_AboveTheLastBound_GivesThatBound() =>
        Durations
            .Between(Page(""), Page(Series("Put", 0, 0, 2, seconds: 6)), "t")
            .Should()
            .Be(new Durations(MeanMillis: 3000, P99Millis: 10));

    [Fact]
    public void Between_WithoutNewDurations_OrAcrossARestart_IsUnknown()
    {
        var page = Page(Series("Put", 5, 9, 9, seconds: 1));
        Durations.Between(page, page, "t").Should().BeNull();
        Durations.Between(page, page, "other").Should().BeNull();
        Durations.Between(page, Page(Series("Put", 1, 20, 20, seconds: 2)), "t").Should().BeNull();
        Durations.Between(page, Page(Series("Put", 9, 20, 20, seconds: 2), startTime: 2), "t").Should().BeNull();
    }

    private static MetricsPage Page(string series, int startTime = 1) =>
        new($"process_start_time_seconds {startTime}\n{series}");

    private static string Series(string type, int upTo1, int upTo10, int all, double seconds) =>
        FormattableString.Invariant(
            $$"""
            t_bucket{type="{{type}}",le="0.001"} {{upTo1}}
            t_bucket{type="{{type}}",le="0.01"} {{upTo10}}
            t_bucket{type="{{type}}",le="+Inf"} {{all}}
            t_sum{type="{{type}}"} {{seconds}}

            """
        );
}
