using KvStore.Primitives;

namespace KvStore.PeerTransport.Tests;

public sealed class PeerFramesTests
{
    private const int LengthMax = 1 << 30;

    [Fact]
    public async Task Frames_ThatArriveInAnyPieces_AreWholeAndInOrder()
    {
        for (ulong seed = 1; seed <= 8; seed++)
        {
            var random = new Prng(seed);
            var sent = Enumerable
                .Range(0, 30)
                .Select(_ => Frame(random, random.Chance(1, 8) ? 6_000_000 : 20_000))
                .ToList();
            var frames = new PeerFrames(new Pieces(FramesOf(sent), random), LengthMax);
            foreach (var expected in sent)
            {
                (await frames.MoveNextAsync(CancellationToken.None)).Should().BeTrue($"seed {seed}");
                frames.Current.Span.SequenceEqual(expected).Should().BeTrue($"seed {seed}");
            }

            (await frames.MoveNextAsync(CancellationToken.None)).Should().BeFalse();
        }
    }

    [Fact]
    public async Task Frame_ThatIsOnlyAnnounced_TakesNoMemoryForItself()
    {
        var body = new Pieces([0, 0x30, 0, 0, 0, 1, 2, 3], new Prng(1));
        var frames = new PeerFrames(body, LengthMax);

        var refused = (
            await Awaiting(async () => await frames.MoveNextAsync(CancellationToken.None))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;

        refused.Code.Should().Be(StatusCode.Internal);
        body.LargestRead.Should().BeLessThanOrEqualTo(1 << 20, $"{body.LargestRead} bytes were asked for");
    }

    private static byte[] FramesOf(IEnumerable<byte[]> sent)
    {
        using var bytes = new MemoryStream();
        Span<byte> head = stackalloc byte[PeerFrames.HeadBytes];
        foreach (var frame in sent)
        {
            PeerFrames.WriteHead(head, frame.Length);
            bytes.Write(head);
            bytes.Write(frame);
        }

        return bytes.ToArray();
    }

    private static byte[] Frame(Prng random, int lengthMax)
    {
        var frame = new byte[random.Below(lengthMax)];
        random.Fill(frame);
        return frame;
    }

    /// <summary>A stream that returns a random number of bytes from each read.</summary>
    private sealed class Pieces(byte[] bytes, Prng random) : MemoryStream(bytes)
    {
        public int LargestRead { get; private set; }

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            buffer.Length.Should().NotBe(0);
            LargestRead = Math.Max(LargestRead, buffer.Length);
            return ValueTask.FromResult(Read(buffer.Span[..Math.Min(buffer.Length, 1 + random.Below(100_000))]));
        }
    }
}
