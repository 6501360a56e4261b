using System.Buffers;
using System.IO.Pipelines;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>Tests how a large response is split into pieces for sending.</summary>
public sealed class LargeAnswerTests
{
    private const int KiB = 1024;

    [Theory]
    [InlineData(32, 1, 2048, 64)]
    [InlineData(128, 1, 4096, 256)]
    [InlineData(256, 1, 4096, 256)]
    [InlineData(64, 1, 1000, 64)]
    [InlineData(32, 1, 100, 32)]
    [InlineData(256, 1, 100, 32)]
    [InlineData(256, 500, 4096, 32)]
    public void Turns_GrowOnlyForQuickClientsOfLargeAnswers(int turnKiB, int tookMs, int answerKiB, int nextKiB) =>
        AnswerChunks
            .Next(
                turnKiB * KiB,
                TimeSpan.FromMilliseconds(tookMs),
                new EncodedAnswer { Body = new byte[answerKiB * KiB] }
            )
            .Should()
            .Be(nextKiB * KiB);

    [Theory]
    [InlineData(32, 1, 64)]
    [InlineData(128, 1, 128)]
    [InlineData(128, 500, 32)]
    public void Turns_OfAnAnswerThatIsMadeWhileItIsSent_Grow(int turnKiB, int tookMs, int nextKiB) =>
        AnswerChunks
            .Next(turnKiB * KiB, TimeSpan.FromMilliseconds(tookMs), new EmptyPieces())
            .Should()
            .Be(nextKiB * KiB);

    [Fact]
    public async Task TlsRecords_AreSentTogether_AtTheFlush()
    {
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        var records = new GatheredRecords(pipe.Writer) { Gathers = true };
        var random = new Random(1);
        foreach (
            var lengths in (int[][])
                [
                    [30, 16_406, 16_406, 16_406, 16_406, 16_406, 9],
                    [5],
                    [4096, 4097],
                ]
        )
        {
            List<byte> written = [];
            foreach (var length in lengths)
            {
                var record = new byte[length];
                random.NextBytes(record);
                written.AddRange(record);
                await records.WriteAsync(record);
            }

            pipe.Reader.TryRead(out _).Should().BeFalse();
            await records.FlushAsync();
            var read = await pipe.Reader.ReadAsync();
            read.Buffer.ToArray().Should().Equal(written);
            pipe.Reader.AdvanceTo(read.Buffer.End);
        }
    }

    private sealed class EmptyPieces() : PiecewiseAnswer(128 * KiB)
    {
        protected internal override bool HasNext => false;

        protected internal override ValueTask<ReadOnlyMemory<byte>> NextAsync() => default;
    }
}
