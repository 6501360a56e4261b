using System.IO.Pipelines;
using KvStore.Grpc.Client;
using KvStore.Primitives;

namespace KvStore.Grpc.Tests;

public sealed class ReadAheadStreamTests
{
    [Fact]
    public async Task Reads_OfAnySize_ReturnTheBodyInOrder()
    {
        for (var seed = 1UL; seed <= 50; seed++)
        {
            var random = new Prng(seed);
            var bytes = new byte[random.Below(5 * ReadAheadStream.AheadBytesMax)];
            random.Fill(bytes);
            await using var stream = new ReadAheadStream(new MemoryStream(bytes));
            var read = new List<byte>();
            while (read.Count < bytes.Length)
            {
                var buffer = new byte[random.Below(random.Chance(1, 4) ? 2 * ReadAheadStream.AheadBytesMax : 6)];
                var count = await stream.ReadAsync(buffer);
                (count == 0).Should().Be(buffer.Length == 0);
                read.AddRange(buffer[..count]);
            }

            read.SequenceEqual(bytes).Should().BeTrue($"seed {seed}");
            (await stream.ReadAsync(new byte[5])).Should().Be(0);
        }
    }

    [Fact]
    public async Task EmptyRead_WaitsOnlyIfNoBytesAreLeft()
    {
        var body = new Pipe();
        await using var stream = new ReadAheadStream(body.Reader.AsStream());
        await body.Writer.WriteAsync(new byte[] { 1, 2 });
        (await stream.ReadAsync(new byte[1])).Should().Be(1);
        stream.ReadAsync(Memory<byte>.Empty).AsTask().IsCompletedSuccessfully.Should().BeTrue();
        (await stream.ReadAsync(new byte[5])).Should().Be(1);

        var waiting = stream.ReadAsync(Memory<byte>.Empty).AsTask();
        waiting.IsCompleted.Should().BeFalse();
        await body.Writer.WriteAsync(new byte[] { 3 });

        (await waiting.WaitAsync(TimeSpan.FromSeconds(30))).Should().Be(0);
    }

    [Fact]
    public void Answer_KeepsItsHeaders_AndStillDisposesItsBody()
    {
        using var body = new MemoryStream();
        using (var response = new HttpResponseMessage { Content = new StreamContent(body) })
        {
            response.Content.Headers.TryAddWithoutValidation("Content-Type", "application/grpc+proto");
            ReadAheadStream
                .WrapBodyOf(response, call: null)
                .Content.Headers.GetValues("Content-Type")
                .Should()
                .Equal("application/grpc+proto");
        }

        body.CanRead.Should().BeFalse();
    }
}
