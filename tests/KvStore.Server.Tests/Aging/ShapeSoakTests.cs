using KvStore.Primitives;

namespace KvStore.Server.Tests;

/// <summary>
/// Checks the size of the files for KVSTORE_SHAPES shapes of data, with the seeds from KVSTORE_SEED on. For each shape,
/// one member is filled, restarted, and written as much again.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class ShapeSoakTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Files_ForEachShapeOfData_TakeAtMostHalfMoreThanTheData()
    {
        var shapes = AgingCluster.Number("KVSTORE_SHAPES", fallback: 0);
        Assert.SkipWhen(shapes == 0, "set KVSTORE_SHAPES");
        var ratios = new List<double>();

        for (var seed = AgingCluster.Seed; ratios.Count < shapes; seed++)
            ratios.Add(await FilesPerDataAsync(seed));

        ratios.Should().OnlyContain(static ratio => ratio > 0 && ratio <= AgingCluster.FilesPerDataMax);
    }

    private async Task<double> FilesPerDataAsync(ulong seed)
    {
        var prng = new Prng(seed);
        var shape = DataShape.Draw(prng);
        var writer = new ShapedWriter(shape, prng);
        using var cluster = await AgingCluster.StartAsync(members: 1);
        for (var txn = 1; txn <= 2 * shape.TxnsToFill; txn++)
        {
            await AgingCluster.RetryAsync(() => writer.WriteAsync(cluster.Client));
            if (txn % shape.BurstTxns == 0)
                await AgingCluster.RetryAsync(() => ShapedWriter.CompactAsync(cluster.Client));
            if (txn == shape.TxnsToFill)
                await AgingCluster.RestartAsync(cluster.Oldest, kills: seed % 2 == 0);
        }

        await cluster.SettleAsync();
        var ratio = await cluster.FilesPerDataAsync(cluster.Oldest);
        output.WriteLine($"KVSTORE_SEED={seed}: files take {ratio:0.00} times the data; {shape}");
        return ratio;
    }
}
