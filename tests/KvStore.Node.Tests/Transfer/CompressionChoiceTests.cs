using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>The rates are those of the records before compression, in megabytes a second.</summary>
public sealed class CompressionChoiceTests
{
    private const int ChunkBytesMax = 500_000;

    /// <summary>On a slower link, the pace keeps a chunk at about this time.</summary>
    private const double ChunkSecondsMax = 0.006;

    private readonly CompressionChoice _choice = new(windowChunks: 8);
    private readonly Prng _noise = new(1);
    private Instant _now;

    [Theory]
    [InlineData(200, 117, true)]
    [InlineData(200, 400, false)]
    [InlineData(100, 100, false)]
    public void Transfer_SpendsMostOfItsTimeInTheFasterWay(int compressedRate, int plainRate, bool compresses)
    {
        ShareCompressed(compressedRate, plainRate, seconds: 30).Should().BeApproximately(compresses ? 1 : 0, 0.1);
    }

    [Fact]
    public void Link_ThatChanges_ChangesTheWay()
    {
        ShareCompressed(compressedRate: 200, plainRate: 400, seconds: 60);
        ShareCompressed(compressedRate: 40, plainRate: 10, seconds: 60).Should().BeGreaterThan(0.8);
        ShareCompressed(compressedRate: 200, plainRate: 400, seconds: 60).Should().BeLessThan(0.2);
    }

    [Fact]
    public void Link_ThatCompressedChunksFill_GetsNoPlainOnes()
    {
        ShareCompressed(compressedRate: 4, plainRate: 1, seconds: 60, isPaced: true).Should().Be(1);
    }

    /// <summary>Runs a transfer, and returns the share of its time in which it compresses.</summary>
    private double ShareCompressed(int compressedRate, int plainRate, int seconds, bool isPaced = false)
    {
        var total = TimeSpan.Zero;
        var compressing = TimeSpan.Zero;
        while (total.TotalSeconds < seconds)
        {
            var bytesPerSecond = 1e6 * (_choice.Compresses ? compressedRate : plainRate);
            var chunkBytes = (int)Math.Min(ChunkBytesMax, bytesPerSecond * ChunkSecondsMax);
            var jitter = _noise.Between(50, 150) / 100.0;
            var gap = TimeSpan.FromSeconds(chunkBytes / bytesPerSecond * jitter);
            total += gap;
            compressing += _choice.Compresses ? gap : TimeSpan.Zero;
            _now += gap;
            _choice.OnAcknowledged(chunkBytes, isPaced, _now);
        }

        return compressing / total;
    }
}
