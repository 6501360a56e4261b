using System.Runtime.InteropServices;

namespace KvStore.Api.Tests;

public sealed class UseBufferTests
{
    private const int BytesMax = 1 << 20;

    private readonly FakeTimeProvider _time = new();
    private readonly byte[] _key = new byte[1000];

    [Fact]
    public void Buffer_FilledSeveralTimesByManyThreads_StaysBoundedAndHasEveryUseOfItsWindow()
    {
        var buffer = new UseBuffer(BytesMax, _time);
        var now = _time.GetTimestamp();
        Parallel.For(0, 20_000, use =>
            buffer.Add(
                Interlocked.Increment(ref now),
                UseKinds.Write,
                1,
                [1, 2, 3, 4],
                "user"u8,
                _key.AsSpan(0, use % 1000)
            )
        );

        long from = 0;
        var blocks = buffer.BeginRead(ref from);
        // Adds more usage records while a read of the buffer is open. They must not overwrite the blocks that BeginRead
        // returned.
        for (var use = 0; use < 10_000; use++)
            buffer.Add(now + 1, UseKinds.Read, 1, [], [], _key);

        blocks.Sum(block => block.Length).Should().BeInRange(BytesMax / 2, BytesMax);
        blocks
            .SelectMany(Times)
            .Where(time => time >= from)
            .Order()
            .Should()
            .NotBeEmpty()
            .And.Equal(Enumerable.Range(0, (int)(now - from + 1)).Select(step => from + step));
    }

    private static IEnumerable<long> Times(ReadOnlyMemory<byte> rest)
    {
        while (!rest.IsEmpty)
        {
            var head = MemoryMarshal.Read<UseHead>(rest.Span);
            yield return head.Time;
            rest = rest[head.RecordBytes..];
        }
    }
}
