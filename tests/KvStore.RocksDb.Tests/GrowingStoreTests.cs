using System.Buffers;
using System.Globalization;
using KvStore.Platform;

namespace KvStore.RocksDb.Tests;

public sealed class GrowingStoreTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(0, 4, 4, 32)]
    [InlineData(63, 4, 4, 32)]
    [InlineData(64, 8, 4, 32)]
    [InlineData(300, 32, 4, 32)]
    [InlineData(1100, 32, 4, 128)]
    [InlineData(4200, 32, 16, 256)]
    [InlineData(50_000, 32, 64, 256)]
    public void Tables_FollowTheStore(long storeMebibytes, long table, long file, long level) =>
        TableSizes
            .For(storeMebibytes << 20, new RocksStoreOptions { FirstTableBytes = 4 << 20, WriteBufferBytes = 32 << 20 })
            .Should()
            .Be(new TableSizes(table << 20, file << 20, level << 20));

    [Fact]
    public void Files_WithFewDescriptors_AreLargeEnoughToStayOpen()
    {
        var options = new RocksStoreOptions { FirstTableBytes = 4 << 20, OpenFilesMax = 173 };
        TableSizes.For(2L << 30, options).TableFileBytes.Should().Be(32 << 20);
    }

    [Theory]
    [InlineData(30, 70, true)]
    [InlineData(300, 600, true)]
    [InlineData(600, 1100, true)]
    [InlineData(1100, 600, false)]
    [InlineData(2100, 600, true)]
    public void Tables_GrowAtOnce_AndShrinkLate(long mebibytes, long laterMebibytes, bool changes)
    {
        var options = new RocksStoreOptions { FirstTableBytes = 4 << 20 };
        TableSizes
            .For(mebibytes << 20, options)
            .ShouldBecome(TableSizes.For(laterMebibytes << 20, options))
            .Should()
            .Be(changes);
    }

    [Theory]
    [InlineData(4, int.MaxValue, 64, 12, 40, 44)]
    [InlineData(16, int.MaxValue, 0, 12, 40, 44)]
    [InlineData(32, int.MaxValue, 0, 8, 36, 40)]
    [InlineData(64, int.MaxValue, 0, 4, 32, 36)]
    [InlineData(4, 32, 16, 12, 31, 32)]
    [InlineData(4, 6, 3, 3, 5, 6)]
    [InlineData(4, 6, 2, 3, 31, 35)]
    public void SmallTables_AreMergedInLargerGroups_IfTheMemoryAllows(
        long mebibytes,
        int tablesMax,
        int largeTables,
        int merged,
        int slowing,
        int stopping
    ) =>
        WaitingTables
            .For(mebibytes << 20, tablesMax, largeTables)
            .Should()
            .Be(new WaitingTables(merged, slowing, stopping));

    /// <summary>
    /// The limit is four level-0 files, but the test allows six, because RocksDB may flush two more memtables after it
    /// has stopped writes.
    /// </summary>
    [Fact]
    public void TablesWithLargeValues_StayFew_AlsoBeforeTheFirstFlush()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(
            directory,
            new RocksStoreOptions { WriteBufferBytes = 64 << 10, WaitingTablesMax = 4 }
        );
        var batch = new StoreBatch();
        var value = new byte[256 << 10];
        for (var table = 0; table < 40; table++)
        {
            batch.Clear();
            batch.Put([1], value);
            store.Write(batch);
        }

        store.Flush();
        store.Dispose();
        File.ReadAllText(Directory.GetFiles(directory, "OPTIONS-*").Order(StringComparer.Ordinal).Last())
            .Should()
            .Contain(" level0_stop_writes_trigger=4\n");
        var waiting = File.ReadLines(Path.Combine(directory, "LOG"))
            .Where(static line => line.Contains("flush_finished", StringComparison.Ordinal))
            .Select(static line =>
                int.Parse(line.Split("\"lsm_state\": [")[1].Split(',')[0], CultureInfo.InvariantCulture)
            );
        waiting.Max().Should().BeInRange(1, 6);
    }

    [Fact]
    public void Cache_KeepsNoBlocksOfDeletedFiles()
    {
        var cache = new BlockCache(64 << 20);
        using var store = RocksOrderedStore.Open(_scratch.NewPath(), new RocksStoreOptions { SharedCache = cache });
        var batch = new StoreBatch();
        for (byte key = 0; key < 100; key++)
            batch.Put([1, key], new byte[32 << 10]);
        store.Write(batch);
        store.Flush();
        for (byte key = 0; key < 100; key++)
            store.TryGet([1, key], new ArrayBufferWriter<byte>()).Should().BeTrue();
        cache.UsedBytes.Should().BeGreaterThan(2 << 20);

        store.Write(batch);
        store.Merge();

        SpinWait
            .SpinUntil(() => cache.UsedBytes < 200 << 10, TimeSpan.FromSeconds(20))
            .Should()
            .BeTrue("a thread of RocksDB frees the blocks");
    }

    [Fact]
    public void OpenStore_BeginsSmall_Grows_AndGivesItsCacheBack()
    {
        var directory = _scratch.NewPath();
        var cache = new BlockCache(64 << 20);
        using var store = RocksOrderedStore.Open(
            directory,
            new RocksStoreOptions { FirstTableBytes = 128 << 10, SharedCache = cache }
        );
        string Options() =>
            File.ReadAllText(Directory.GetFiles(directory, "OPTIONS-*").Order(StringComparer.Ordinal).Last());
        Options().Should().Contain(" write_buffer_size=131072\n").And.Contain(" max_bytes_for_level_base=1048576\n");

        var batch = new StoreBatch();
        var value = new byte[32 << 10];
        var chance = new Random(1);
        for (byte key = 0; key < 110; key++)
        {
            chance.NextBytes(value);
            batch.Clear();
            batch.Put([1, key], value);
            store.Write(batch);
        }

        store.Flush();
        Options()
            .Should()
            .Contain(" write_buffer_size=262144\n")
            .And.Contain(" level0_file_num_compaction_trigger=12\n");
        for (byte key = 0; key < 110; key++)
            store.TryGet([1, key], new ArrayBufferWriter<byte>()).Should().BeTrue();
        cache.UsedBytes.Should().BeGreaterThan(2 << 20);
        cache.Clear();
        cache.UsedBytes.Should().BeLessThan(200 << 10);
    }
}
