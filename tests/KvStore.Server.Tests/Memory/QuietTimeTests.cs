namespace KvStore.Server.Tests;

public sealed class QuietTimeTests
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);

    private readonly QuietTime _quiet = new(_interval);
    private long _allocated;
    private TimeSpan _processorTime;

    [Fact]
    public void Quiet_BeginsOnce_Within40SecondsOfALoad()
    {
        Look(1000, bytes: 100_000).Should().NotContain(true, "there was no load");
        Look(20, bytes: 10_000_000).Should().NotContain(true);
        Look(6, bytes: 100_000).Should().NotContain(true);
        Look(1000, bytes: 100_000).Should().StartWith(true).And.ContainSingle(static begins => begins);
    }

    [Fact]
    public void Load_WhileTheCountOfAllocationsStandsStill_IsNoQuiet()
    {
        Look(20, bytes: 10_000_000, processorShare: 0.5).Should().NotContain(true);
        Look(100, bytes: 0, processorShare: 0.5).Should().NotContain(true);
    }

    [Fact]
    public void Collection_OfAQuietTime_CausesNoOther()
    {
        Look(2, bytes: 10_000_000).Should().NotContain(true);
        Look(7, bytes: 0).Should().EndWith(true);
        Look(1, bytes: 0, processorShare: 0.5).Should().NotContain(true);
        Look(1000, bytes: 0).Should().NotContain(true);
    }

    private List<bool> Look(int times, long bytes, double processorShare = 0.02)
    {
        var results = new List<bool>();
        for (var i = 0; i < times; i++)
        {
            _allocated += bytes;
            _processorTime += _interval * processorShare;
            results.Add(_quiet.HasBegun(_allocated, _processorTime));
        }

        return results;
    }
}
