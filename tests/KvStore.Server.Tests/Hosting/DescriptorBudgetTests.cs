namespace KvStore.Server.Tests;

public sealed class DescriptorBudgetTests
{
    /// <summary>
    /// Many shells and containers limit open files to 1,024, soft and hard. That must still be enough for the 300
    /// clients of an ordinary cluster.
    /// </summary>
    [Theory]
    [InlineData(1024, 300)]
    [InlineData(4096, 2000)]
    [InlineData(65536, 60000)]
    public void Share_OfALimit_LeavesClientsMostOfIt(int limit, int clientsMin)
    {
        var budget = DescriptorBudget.Share(limit, MemoryOf(mebibytes: 8192), NullLogger.Instance);
        budget.Clients.Max.Should().BeInRange(clientsMin, limit);
        var given = budget.Clients.Max + budget.Peers.Max + budget.Metrics.Max + budget.StoreFiles + budget.HeldFiles;
        given.Should().BeInRange(1, limit - 300);
    }

    [Fact]
    public void Share_OfTooLowALimit_IsRefused()
    {
        var refusal = Invoking(() => DescriptorBudget.Share(512, MemoryOf(mebibytes: 8192), NullLogger.Instance))
            .Should()
            .ThrowExactly<StartException>()
            .Which;
        refusal.Message.Should().Contain("limit of 512 is too low");
    }

    [Theory]
    [InlineData(1024, 8192, 32)]
    [InlineData(65536, 64, 32)]
    [InlineData(65536, 1024, 280)]
    [InlineData(65536, 8192, 1024)]
    public void MetricsConnections_GrowWithDescriptorsAndMemory(int limit, long mebibytes, int expected) =>
        DescriptorBudget.Share(limit, MemoryOf(mebibytes), NullLogger.Instance).Metrics.Max.Should().Be(expected);

    private static MemoryBudget MemoryOf(long mebibytes) => new() { Bytes = mebibytes << 20, IsLimited = true };
}
