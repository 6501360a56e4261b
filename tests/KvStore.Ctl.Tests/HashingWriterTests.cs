using System.Security.Cryptography;

namespace KvStore.Ctl.Tests;

public sealed class HashingWriterTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1 << 20)]
    [InlineData(5_000_000)]
    public async Task Bytes_OfSeveralBatches_AreWrittenAndHashedInOrder(int length)
    {
        var bytes = RandomNumberGenerator.GetBytes(length);
        using var output = new MemoryStream();
        await using var writer = new HashingWriter(output, CancellationToken.None);

        foreach (var piece in bytes.Chunk(32 << 10))
            await writer.WriteAsync(piece);

        (await writer.FinishAsync()).Should().Equal(SHA256.HashData(bytes));
        SHA256.HashData(output.ToArray()).Should().Equal(SHA256.HashData(bytes));
    }

    [Fact]
    public async Task Write_ThatFailsInTheBackground_FailsTheFinish()
    {
        using var output = new MemoryStream(new byte[10]);
        await using var writer = new HashingWriter(output, CancellationToken.None);
        await writer.WriteAsync(new byte[11]);
        await Awaiting(writer.FinishAsync).Should().ThrowExactlyAsync<NotSupportedException>();
    }
}
