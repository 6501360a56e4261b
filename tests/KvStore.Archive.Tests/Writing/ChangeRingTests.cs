using KvStore.Primitives;

namespace KvStore.Archive.Tests;

public sealed class ChangeRingTests
{
    /// <summary>With real threads: the adder laps the reader all the time, and the reader must notice each time.</summary>
    [Fact]
    public async Task ReaderBesideTheAdder_NeverTakesOverwrittenBytes()
    {
        var ring = new ChangeRing(1000);
        var (end, intact) = (0L, 0);
        var adding = Task.Run(() =>
        {
            for (var i = 1UL; Volatile.Read(ref intact) < 20_000; i++)
            {
                var results = Enumerable.Repeat((byte)i, (int)(i % 200)).ToArray();
                ring.Offer(new QueuedChange(default, new ChangePoint(new LogIndex(i), 1, default), 0, results.Length), results);
                Volatile.Write(ref end, ring.End);
            }
        });
        var wrong = 0;
        while (intact < 20_000)
        {
            var offset = ring.Start;
            if (offset >= Volatile.Read(ref end) || !ring.TryRead(offset, out var change))
                continue;
            var results = new byte[change.ResultBytes];
            if (!ring.TryCopyResults(offset, results))
                continue;
            wrong += results.Length == (int)(change.Point.Index.Value % 200) && !results.AsSpan().ContainsAnyExcept((byte)change.Point.Index.Value) ? 0 : 1;
            Interlocked.Increment(ref intact);
        }

        await adding;
        wrong.Should().Be(0);
    }
}
