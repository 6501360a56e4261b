using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class QuietReportTests
{
    [Fact]
    public void Table_HasMedians_AndFailedCallsDoNotMakeAServerQuick()
    {
        QuietStep[] steps =
        [
            Step(Side.Ours, millis: 30, failed: 0),
            Step(Side.Etcd, millis: 5, failed: 100),
            Step(Side.Etcd, millis: 5, failed: 3),
            Step(Side.Ours, millis: 90, failed: 2),
            Step(Side.Ours, millis: 20, failed: 0),
            Step(Side.Etcd, millis: 700, failed: 0),
        ];

        var lines = QuietReport.Table(steps).Split('\n');

        lines[2].Should().Be("| twice | 30 (20 to 90) | 2 of 600 | 900 | failed (700 to failed) | 103 of 600 | 900 |");
    }

    private static QuietStep Step(Side side, int millis, int failed)
    {
        var quiet = new LoadResult
        {
            Workload = "mixed",
            Done = 200 - failed,
            Seconds = 10,
            Latency = new LatencySummary { Percentiles = [new(99, 1000 * millis)] },
            Timeline = [],
            Failures = new Dictionary<string, long> { ["timed out"] = failed },
        };
        return new QuietStep(side, "twice", FloodPerSecond: 900, quiet);
    }
}
