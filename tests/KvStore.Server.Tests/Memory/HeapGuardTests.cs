using KvStore.Grpc.Server;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests which garbage collections HeapGuard requests when the heap is nearly full, and when an array does not fit.
/// </summary>
public sealed class HeapGuardTests
{
    private const int ArrayBytes = 1 << 20;

    private readonly NotingHeap _heap = new();

    [Theory]
    [InlineData(1024, "collect compact compact")]
    [InlineData(2048, "background")]
    [InlineData(4096, "background")]
    public void FullHeap_StopsAllThreads_OnlyIfItIsSmall(long mebibytes, string expected)
    {
        var (guard, heapBytes) = Guard(mebibytes);
        _heap.Used = heapBytes / 16 * 15;

        guard.BeforeAllocation(ArrayBytes);
        guard.BeforeAllocation(ArrayBytes);
        guard.OnTick();
        _heap.FreeRegions = heapBytes + 1;
        guard.GiveBackBorrowed();

        string.Join(' ', _heap.Asked).Should().Be(expected);
    }

    [Theory]
    [InlineData(512, 0, "")]
    [InlineData(512, 1, "compact compact")]
    [InlineData(4096, 1, "")]
    public void FreeRegions_BeyondTheShareOfASmallHeap_AreReleasedEachTime(long mebibytes, long excess, string expected)
    {
        var (guard, heapBytes) = Guard(mebibytes);
        _heap.Used = heapBytes / 2;
        _heap.Unreleasable = heapBytes / 2;

        for (var burst = 0; burst < 2; burst++)
        {
            _heap.FreeRegions = (heapBytes / 2) + excess;
            guard.BeforeAllocation(0);
            guard.BeforeAllocation(0);
        }

        string.Join(' ', _heap.Asked).Should().Be(expected);
    }

    [Fact]
    public void Compaction_ThatReleasesNothing_IsRepeatedOnlyAfterTheHeapHasShrunk()
    {
        var (guard, heapBytes) = Guard(512);
        _heap.Unreleasable = heapBytes + 1;

        guard.BeforeAllocation(0);
        guard.OnTick();
        guard.BeforeAllocation(0);
        _heap.Asked.Should().Equal("compact");

        _heap.Unreleasable = 0;
        guard.OnTick();
        _heap.FreeRegions = heapBytes + 1;
        guard.BeforeAllocation(0);
        _heap.Asked.Should().Equal("compact", "compact");
    }

    [Fact]
    public void LargeHeap_IsCollectedAgain_WhenItFillsAgain()
    {
        var (guard, heapBytes) = Guard(4096);
        foreach (var sixteenths in (int[])[10, 12, 8, 10, 12])
        {
            _heap.Used = heapBytes / 16 * sixteenths;
            guard.OnTick();
            guard.BeforeAllocation(ArrayBytes);
        }

        _heap.Asked.Should().Equal("background", "background");
    }

    [Fact]
    public void LargeHeap_IsCompacted_OnlyBeforeTheMemberWouldEnd()
    {
        var (guard, _) = Guard(4096);
        guard.TryMakeRoom(ArrayBytes, attempt: 1).Should().BeTrue();
        guard.TryMakeRoom(ArrayBytes, attempt: 8).Should().BeTrue();
        _heap.Asked.Should().BeEmpty();
        guard.TryMakeRoom(ArrayBytes, attempt: 9).Should().BeTrue();
        _heap.Asked.Should().Equal("compact");
    }

    private (HeapGuard Guard, long HeapBytes) Guard(long mebibytes)
    {
        var heapBytes = new MemoryBudget { Bytes = mebibytes << 20, IsLimited = true }.HeapBytes;
        return (new HeapGuard(heapBytes, new ClientMemory(heapBytes, TimeProvider.System), _heap), heapBytes);
    }

    private sealed class NotingHeap : ManagedHeap
    {
        public List<string> Asked { get; } = [];

        public long Used { get; set; }

        public long Unreleasable { get; set; }

        public long FreeRegions { get; set; }

        public override long UsedBytes => Used;

        public override long FragmentedBytes => 0;

        public override long CommittedBytes => Unreleasable + FreeRegions;

        public override long LastCollection => Asked.Count;

        public override void CollectInBackground() => Asked.Add("background");

        public override void Collect() => Asked.Add("collect");

        public override TimeSpan Compact()
        {
            Asked.Add("compact");
            FreeRegions = 0;
            return TimeSpan.Zero;
        }
    }
}
