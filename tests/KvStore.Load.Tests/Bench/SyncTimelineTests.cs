using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class SyncTimelineTests
{
    [Fact]
    public void Stalls_InTheMeasuredTime_AreToldWithTheTrafficBeforeThem()
    {
        ProbedSync[] syncs =
        [
            Sync(began: 0, took: 900, writtenMegabytes: 500),
            Sync(began: 2000, took: 1, writtenMegabytes: 600),
            Sync(began: 3900, took: 49, writtenMegabytes: 660),
            Sync(began: 4000, took: 100, writtenMegabytes: 662),
            Sync(began: 4150, took: 250, writtenMegabytes: 664),
            Sync(began: 5000, took: 1, writtenMegabytes: 665),
            Sync(began: 9000, took: 900, writtenMegabytes: 700),
        ];

        var stalls = new SyncTimeline(syncs).Stalls(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(8));

        DiskStall.Summarize([.. stalls]).Should().Be("400 ms at 3.0 s (64 MB written, 0 discarded)");
    }

    [Theory]
    [InlineData(1, 2999, 1, false)]
    [InlineData(1, 3000, 1, true)]
    [InlineData(1, 3000, 50, false)]
    [InlineData(500, 3499, 1, false)]
    [InlineData(500, 3500, 1, true)]
    public void Disk_IsQuiet_ThreeSecondsAfterItsLastStall(int firstTook, int lastBegan, int lastTook, bool isQuiet) =>
        new SyncTimeline([Sync(began: 0, firstTook), Sync(lastBegan, lastTook)]).EndsQuiet.Should().Be(isQuiet);

    private static ProbedSync Sync(int began, int took, long writtenMegabytes = 0) =>
        new(TimeSpan.FromMilliseconds(began), TimeSpan.FromMilliseconds(took), new(writtenMegabytes * 1_000_000, 0));
}
