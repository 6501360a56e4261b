using KvStore.Primitives;

namespace KvStore.Archive.Tests;

public sealed class ChangeRingTests
{
    /// <summary>
    /// The producer and the consumer run on real threads, and the ring buffer between them is full most of the time.
    /// </summary>
    [Fact]
    [Trait("Tier", "e2e")]
    public async Task ConcurrentConsumer_GetsEachAddedChangeWhole()
    {
        const int Changes = 20_000;
        var ring = new ChangeRing(1000);
        static byte[] ResultsOf(ulong i) => [.. Enumerable.Repeat((byte)i, (int)(i % 200))];
        var adding = Task.Run(() =>
        {
            for (var i = 1UL; i <= Changes; i++)
            {
                var change = new QueuedChange(
                    default,
                    new ChangePoint(new LogIndex(i), 1, default),
                    0,
                    (int)(i % 200),
                    ChangeTraits.None
                );
                var results = ResultsOf(i);
                SpinWait.SpinUntil(() => ring.TryAdd(change, results));
            }
        });
        for (var i = 1UL; i <= Changes; i++)
        {
            SpinWait.SpinUntil(() => ring.UsedBytes > 0);
            ring.AddSums(ring.Start, ring.HeadAt(ring.Start));
            var change = ring.HeadAt(ring.Start);
            var (first, second) = ring.Between(ring.Start + QueuedChange.HeadBytes, ring.Start + change.Bytes);
            byte[] results = [.. first.Span, .. second.Span];
            if (
                change.Point.Index.Value != i
                || !change.IsIntact
                || change.ResultSum != Crc32C.Of(results)
                || !results.SequenceEqual(ResultsOf(i))
            )
                Assert.Fail($"change {i} is not whole");
            ring.Release(ring.Start + change.Bytes);
        }

        await adding;
    }
}
