using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class DiskWritesTests
{
    // Both servers store 500 MB, and keep the volume busy until it has written 2,000 MB.
    [Theory]
    [InlineData(16, 2_000_000_000, 0)]
    [InlineData(8, 1_000_000_000, 1_000_000_000)]
    public void Server_ThatPostponesItsMerges_GainsNothing(int seconds, long loadBytes, long backlogBytes)
    {
        var writes = new DiskWrites(Puts: 50_000, seconds, loadBytes, backlogBytes, new VolumeModel());

        (writes.Amplification, writes.WithBacklog(perSecond: 50_000.0 / seconds)).Should().Be((4, 3125));
    }

    [Fact]
    public void Traffic_IsReadInSectors() =>
        DiskTraffic
            .Parse("   1   2 3 4 5 6   7 8 9 10 11 12 13 14 15 16 17\n")
            .Should()
            .Be(new DiskTraffic(WrittenBytes: 7 * 512, DiscardedBytes: 14 * 512));
}
