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
        guard.GiveBackBorrowed();

        string.Join(' ', _heap.Asked).Should().Be(expected);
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

        public override long UsedBytes => Used;

        public override long FragmentedBytes => 0;

        public override long CommittedBytes => long.MaxValue;

        public override long LastCollection => Asked.Count;

        public override void CollectInBackground() => Asked.Add("background");

        public override void Collect() => Asked.Add("collect");

        public override TimeSpan Compact()
        {
            Asked.Add("compact");
            return TimeSpan.Zero;
        }
    }
}
