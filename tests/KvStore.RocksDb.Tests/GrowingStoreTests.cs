using System.Buffers;
using KvStore.Platform;

namespace KvStore.RocksDb.Tests;

public sealed class GrowingStoreTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(0, 4, 4)]
    [InlineData(63, 4, 4)]
    [InlineData(64, 8, 8)]
    [InlineData(300, 32, 32)]
    [InlineData(50_000, 32, 64)]
    public void Tables_FollowTheStore(long storeMebibytes, long table, long file) =>
        TableSizes.For(storeMebibytes << 20, new RocksStoreOptions { FirstTableBytes = 4 << 20, WriteBufferBytes = 32 << 20 })
            .Should().Be(new TableSizes(table << 20, file << 20));

    [Fact]
    public void OpenStore_BeginsSmall_Grows_AndGivesItsCacheBack()
    {
        var (directory, cache) = (_scratch.NewPath(), new BlockCache(64 << 20));
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions { FirstTableBytes = 128 << 10, SharedCache = cache });
        string Options() => File.ReadAllText(Directory.GetFiles(directory, "OPTIONS-*").Order(StringComparer.Ordinal).Last());
        Options().Should().Contain(" write_buffer_size=131072\n");

        var (batch, value, chance) = (new StoreBatch(), new byte[32 << 10], new Random(1));
        for (byte key = 0; key < 110; key++)
        {
            chance.NextBytes(value);
            batch.Clear();
            batch.Put([1, key], value);
            store.Write(batch);
        }

        store.Flush();
        Options().Should().Contain(" write_buffer_size=262144\n");
        for (byte key = 0; key < 110; key++)
            store.TryGet([1, key], new ArrayBufferWriter<byte>()).Should().BeTrue();
        cache.UsedBytes.Should().BeGreaterThan(2 << 20);
        cache.Clear();
        cache.UsedBytes.Should().BeLessThan(200 << 10);
    }
}
