using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.RocksDb;

namespace KvStore.Server.Tests;

public sealed class MemoryBudgetTests
{
    /// <summary>
    /// Each row has, in MiB: the memory budget, and its shares for the block cache, the memtables, the heap and the
    /// keys. For budgets of 1 GiB or more, the first three shares must stay as in earlier releases.
    /// </summary>
    [Theory]
    [InlineData(64, 4, 6, 38, 12)]
    [InlineData(128, 8, 12, 76, 25)]
    [InlineData(1024, 128, 96, 608, 320)]
    [InlineData(2048, 256, 192, 1408, 853)]
    [InlineData(65536, 1024, 192, 64128, 42666)]
    public void Budget_IsDivided(long all, long cache, long buffer, long heap, long keys)
    {
        var budget = MemoryBudget.Of(all << 20, containerBytes: null, machineBytes: 1L << 30);
        (budget.BlockCacheBytes, budget.WriteBuffers * budget.WriteBufferBytes, budget.HeapBytes)
            .Should()
            .Be((cache << 20, buffer << 20, heap << 20));
        (budget.KeyBytes >> 20).Should().Be(keys);
    }

    [Theory]
    [InlineData(65536, 1, 1)]
    [InlineData(65536, 6, 2)]
    [InlineData(65536, 64, 3)]
    [InlineData(1024, 64, 1)]
    public void MergeThreads_FollowTheCoresAndTheBudget(long mebibytes, int cores, int threads)
    {
        var budget = MemoryBudget.Of(mebibytes << 20, containerBytes: null, machineBytes: 1L << 30);
        budget.MergeThreads(cores).Should().Be(threads);
    }

    /// <summary>
    /// Each row has, in MiB: the memory budget, the heap's hard limit, and the limit of the process's anonymous memory.
    /// The heap's limit stays below .NET's default in a container, which is three quarters of the container's memory
    /// (tests imitate that default with `DOTNET_GCHeapHardLimit`).
    /// </summary>
    [Theory]
    [InlineData(64, 44, 48)]
    [InlineData(128, 88, 96)]
    [InlineData(1024, 632, 960)]
    public void Heap_MayBorrow_AndTheProcessLeavesRoomForItsCode(long all, long heap, long own)
    {
        var budget = MemoryBudget.Of(all << 20, containerBytes: null, machineBytes: 1L << 30);
        (budget.HeapBytesMax, budget.OwnBytesMax).Should().Be((heap << 20, own << 20));
    }

    [Theory]
    [InlineData(128, false, 6, false, 2)]
    [InlineData(256, true, 8, false, 3)]
    [InlineData(1024, false, 32, true, 4)]
    public void SmallBudget_HasFewTablesAndScans(
        long mebibytes,
        bool hasArchive,
        int tables,
        bool buffersScans,
        int copies
    )
    {
        var budget = new MemoryBudget
        {
            Bytes = mebibytes << 20,
            IsLimited = true,
            HasArchive = hasArchive,
        };
        var store = budget.Store(new BlockCache(0));
        var node = budget.Limit(new NodeOptions { DataDirectory = "data" }, new EntryLimits());
        (store.WaitingTablesMax, store.BuffersScans, node.StoreCopiesMax).Should().Be((tables, buffersScans, copies));
    }

    [Theory]
    [InlineData(128)]
    [InlineData(65536)]
    public void CallsThatFitTheMemory_MayAllWaitForALeader(long mebibytes)
    {
        var budget = new MemoryBudget { Bytes = mebibytes << 20, IsLimited = true };
        var calls = (int)(budget.ClientBytes(keyBytes: 0) / ConnectionMemory.CallBytes);

        var node = budget.Limit(new NodeOptions { DataDirectory = "data" }, new EntryLimits());

        node.WaitingReadsMax.Should().BeGreaterThanOrEqualTo(calls);
        node.HeldProposalsMax.Should().BeGreaterThanOrEqualTo(calls);
    }

    [Fact]
    public void Start_WithMuchMemory_LoadsNoMoreOfTheLogThanRaftKeeps() =>
        MemoryBudget
            .Of(0, containerBytes: null, machineBytes: 64L << 30)
            .Limit(new NodeOptions { DataDirectory = "data" }, new EntryLimits())
            .Wal.LoadedBytesMax.Should()
            .Be(16 << 20);

    [Fact]
    public void Archive_TakesItsBuffersFromTheWorkMemory()
    {
        var budget = MemoryBudget.Of(128 << 20, containerBytes: null, machineBytes: 1L << 30);
        (budget.WorkBytes - (budget with { HasArchive = true }).WorkBytes).Should().Be(6 << 20);
    }

    [Theory]
    [InlineData(0, null, 4096, false)]
    [InlineData(0, 128, 128, true)]
    [InlineData(256, null, 256, true)]
    [InlineData(256, 1024, 256, true)]
    [InlineData(1024, 256, 256, true)]
    public void Budget_IsTheLowerOfFlagAndContainer(long flag, int? container, long expected, bool isLimited) =>
        MemoryBudget
            .Of(flag << 20, (long?)container << 20, machineBytes: 4096L << 20)
            .Should()
            .Be(new MemoryBudget { Bytes = expected << 20, IsLimited = isLimited });

    [Theory]
    [InlineData(-1)]
    [InlineData(1)]
    [InlineData((64L << 20) - 1)]
    public void Flag_TooLow_IsRefused(long bytes)
    {
        var refused = Invoking(() => MemoryBudget.Of(bytes, null, 1L << 30))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        refused.Message.Should().Be($"--memory-bytes must be 0 or at least 67108864 (set to {bytes})");
    }

    [Theory]
    [InlineData(256, true, 65_536)]
    [InlineData(257, true, null)]
    [InlineData(256, false, null)]
    public void ReceiveBuffer_IsFixedOnlyForASmallLimit(long mebibytes, bool isLimited, int? expected) =>
        new MemoryBudget { Bytes = mebibytes << 20, IsLimited = isLimited }
            .Limit(new GrpcKestrelOptions())
            .ReceiveBufferBytes.Should()
            .Be(expected);

    /// <summary>
    /// Each row has, in MiB: a member's memory budget, its peer's budget, and the largest deletion that both allow. The
    /// smaller budget is not always the stricter one: 256 allows a larger deletion than 270.
    /// </summary>
    [Theory]
    [InlineData(270, 256, 120)]
    [InlineData(256, 270, 120)]
    [InlineData(2048, 128, 80)]
    [InlineData(2048, 0, 40)]
    public void Deletion_MustFitEveryBudget(long own, long peer, long expected)
    {
        var entries = new EntryLimits();
        new MemoryBudget { Bytes = own << 20, IsLimited = true }.Limit(entries, [peer << 20]);
        (entries.DeletionBytesMax >> 20).Should().Be(expected);
    }

    /// <summary>Sizes are in MiB. The heaps of 608 and 76 MiB belong to budgets of 1 GiB and 128 MiB.</summary>
    [Theory]
    [InlineData(608, 16, 5, 60, 0)]
    [InlineData(608, 2, 5, 60, 4)]
    [InlineData(608, 2, 5, 0, 0)]
    [InlineData(76, 2, 5, 0, 4)]
    [InlineData(76, 10, 5, 0, 20)]
    public void FullHeap_ClosesOnlyConnectionsThatHoldMuch(
        long heap,
        long excess,
        long clients,
        int secondsSinceClosing,
        long expected
    ) =>
        HeapGuard
            .BytesToFree(heap << 20, excess << 20, clients << 20, TimeSpan.FromSeconds(secondsSinceClosing))
            .Should()
            .Be(expected << 20);
}
