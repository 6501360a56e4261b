using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class KubernetesResultTests
{
    private static readonly KubernetesResult _atTheLimits = new()
    {
        Nodes = 1,
        Seconds = 750,
        PeriodSeconds = 300,
        StoredKeys = 1,
        StoredBytes = 1,
        UsedRangeStream = true,
        Writes = Times(99.9, 9000),
        Events = Times(99.9, 9000),
        Progress = Times(3000, 3000),
        Reads = Times(9000, 9000),
        Counts = Times(9000, 9000),
        Lists = Times(9000, 9000),
        Compactions = Times(9000, 9000),
        OwnDelay = Times(1, 1),
        Failures = new Dictionary<string, long>(),
        Faults = new KubernetesFaults(),
    };

    [Fact]
    public void Result_AtTheLimits_Passes() => _atTheLimits.Passed.Should().BeTrue();

    [Fact]
    public void Result_BeyondAnyLimit_FailsAndSaysWhy()
    {
        (KubernetesResult Result, string Reason)[] cases =
        [
            (
                _atTheLimits with
                {
                    Writes = Times(100, 100),
                },
                "99 % of the writes took up to 100 ms; the limit is 100 ms"
            ),
            (
                _atTheLimits with
                {
                    Events = Times(120, 120),
                },
                "99 % of the events took up to 120 ms; the limit is 100 ms"
            ),
            (_atTheLimits with { Progress = Times(1, 3001) }, "progress took up to 3,001 ms; the limit is 3,000 ms"),
            (
                _atTheLimits with
                {
                    Failures = new Dictionary<string, long> { ["list: Unavailable: gone"] = 2 },
                },
                "2 failed: list: Unavailable: gone"
            ),
            (_atTheLimits with { Writes = LatencySummary.Empty }, "no write was measured"),
            (_atTheLimits with { Lists = LatencySummary.Empty }, "no list was measured"),
            (_atTheLimits with { Compactions = LatencySummary.Empty }, "no compaction was measured"),
            (_atTheLimits with { Faults = new() { MissingWrites = 1 } }, "acknowledged writes that are missing: 1"),
            (_atTheLimits with { Faults = new() { WrongValues = 1 } }, "values that were not written: 1"),
            (_atTheLimits with { Faults = new() { MissingEvents = 1 } }, "missing events: 1"),
            (_atTheLimits with { Faults = new() { DoubledEvents = 1 } }, "doubled events: 1"),
            (_atTheLimits with { Faults = new() { ReorderedEvents = 1 } }, "events out of order: 1"),
            (_atTheLimits with { Faults = new() { WrongEvents = 1 } }, "events that do not match their write: 1"),
        ];

        foreach (var (result, reason) in cases)
            (result.Passed, string.Join("; ", result.Reasons)).Should().Be((false, reason));
    }

    [Fact]
    public void Benchmark_CountsFailedCalls_WithoutQuotingTheirErrors()
    {
        Dictionary<string, long> failures = new() { ["list: Unavailable: gone"] = 2, ["list: OutOfRange: late"] = 1 };

        KubernetesTrial.LogAndDescribe(_atTheLimits with { Failures = failures }).Should().Equal("3 failed: list");
    }

    private static LatencySummary Times(double mostMillis, double longestMillis) =>
        new() { Count = 100, Percentiles = [new(99, mostMillis * 1000), new(100, longestMillis * 1000)] };
}
