namespace KvStore.Server.Tests;

public sealed class IdleCollectionTests
{
    [Theory]
    [InlineData(40, 40, "compact")]
    [InlineData(560, 10, "background compact")]
    [InlineData(560, 550, "background")]
    [InlineData(2000, 10, "background")]
    public async Task Heap_IsCompacted_OnlyIfThatIsQuick(long usedMebibytes, long survivingMebibytes, string expected)
    {
        var heap = new NotingHeap(usedMebibytes << 20, survivingMebibytes << 20);

        await IdleCollection.RunAsync(heap, CancellationToken.None);

        string.Join(' ', heap.Asked).Should().Be(expected);
    }

    private sealed class NotingHeap(long usedBytes, long survivingBytes) : ManagedHeap
    {
        public List<string> Asked { get; } = [];

        public override long UsedBytes => usedBytes;

        public override long SmallObjectBytes => Asked.Count == 0 ? 0 : survivingBytes;

        public override long LastCollection => Asked.Count;

        public override void CollectInBackground() => Asked.Add("background");

        public override TimeSpan Compact()
        {
            Asked.Add("compact");
            return TimeSpan.Zero;
        }
    }
}
