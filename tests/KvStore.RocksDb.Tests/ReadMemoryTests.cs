using System.Buffers;
using KvStore.Platform;

namespace KvStore.RocksDb.Tests;

/// <summary>Tests how much memory reads hold, and what they leave in RocksDB's block cache.</summary>
public sealed class ReadMemoryTests : IDisposable
{
    private const int Keys = 256;

    /// <summary>A value of this size gets a RocksDB data block of its own.</summary>
    private const int ValueBytes = 16 << 10;

    private const long AllBytes = Keys * ValueBytes;

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(100, 24, 24)]
    [InlineData(100, 3, 3)]
    [InlineData(10_000, 24, 19)]
    [InlineData(1 << 20, 24, 1)]
    public void GroupOfAList_IsLimitedInKeysAndBytes(int valueBytes, int keysMax, int keys) =>
        BatchReads.GroupLength([.. Enumerable.Repeat(new ValuePlace(0, valueBytes), 100)], keysMax).Should().Be(keys);

    [Fact]
    public void List_CachesAFewOfItsBlocks()
    {
        var cache = new BlockCache(8 << 20);
        using var store = Filled(cache);
        var before = cache.UsedBytes;
        ValuePlace[] places = [new(0, ValueBytes), new(ValueBytes, ValueBytes)];
        var destination = new byte[2 * ValueBytes];

        for (var key = 0; key < Keys; key += 2)
            store.TryGetMany([1, (byte)key, 1, (byte)(key + 1)], places, destination).Should().BeTrue();

        (cache.UsedBytes - before).Should().BeInRange(AllBytes / 64, AllBytes / 16);
    }

    [Fact]
    public void RepeatedListOfTwoGroups_CachesTheBlocksOfBoth()
    {
        using var store = Filled(new BlockCache(8 << 20));
        ValuePlace[] places = [new(0, ValueBytes)];
        var destination = new byte[ValueBytes];

        for (var list = 0; list < 50; list++)
        {
            store.TryGetMany([1, 10], places, destination).Should().BeTrue();
            store.TryGetMany([1, 20], places, destination).Should().BeTrue();
        }

        store.TryGetFromMemory([1, 10], new ArrayBufferWriter<byte>()).Should().BeTrue();
        store.TryGetFromMemory([1, 20], new ArrayBufferWriter<byte>()).Should().BeTrue();
    }

    [Fact]
    public void Decay_EvictsBlocksThatWereReadOnce_AndKeepsTheMinimumAndTheCapacity()
    {
        // RocksDB does not divide a cache below 1 MiB into shards, so all blocks share one LRU list.
        const int KeptBytes = 256 << 10;
        const int ReadKeys = 48;
        var cache = new BlockCache(1000 << 10) { KeptBytesMin = KeptBytes };
        using var store = Filled(cache);
        Read(store, keys: 1);
        Read(store, ReadKeys);

        cache.Decay();
        cache.UsedBytes.Should().BeInRange((ReadKeys - 4) * ValueBytes, (ReadKeys - 1) * ValueBytes);
        for (var i = 0; i < 100; i++)
            cache.Decay();

        cache.UsedBytes.Should().BeCloseTo(KeptBytes, 2 * ValueBytes);
        store.TryGetFromMemory([1, 0], new ArrayBufferWriter<byte>()).Should().BeTrue("this key was read twice");
        store.TryGetFromMemory([1, 1], new ArrayBufferWriter<byte>()).Should().BeFalse();
        Read(store, ReadKeys);
        cache.UsedBytes.Should().BeGreaterThan(ReadKeys * ValueBytes);
    }

    private static void Read(RocksOrderedStore store, int keys)
    {
        for (var key = 0; key < keys; key++)
            store.TryGet([1, (byte)key], new ArrayBufferWriter<byte>()).Should().BeTrue();
    }

    private RocksOrderedStore Filled(BlockCache cache)
    {
        var store = RocksOrderedStore.Open(_scratch.NewPath(), new RocksStoreOptions { SharedCache = cache });
        var batch = new StoreBatch();
        var value = new byte[ValueBytes];
        for (var key = 0; key < Keys; key++)
            batch.Put([1, (byte)key], value);
        store.Write(batch);
        store.Flush();
        return store;
    }
}
