using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.RocksDb.Tests;

public sealed class DiskScrubTests : IDisposable
{
    private const int Values = 200;
    private const int ValueBytes = 5_000;

    private readonly ScratchDirectory _scratch = new();
    private readonly string _directory;

    public DiskScrubTests() => _directory = _scratch.NewPath();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(StoreLayout.Split)]
    [InlineData(StoreLayout.Unified)]
    public void Scrub_OfASoundStore_TakesAStepForEachPartOfItsBytes(StoreLayout layout)
    {
        using var store = Filled(layout);

        Scrub(store, bytesMax: 20 * ValueBytes).Should().BeInRange(10, 12);
    }

    [Theory]
    [InlineData(StoreLayout.Split)]
    [InlineData(StoreLayout.Unified)]
    public void Scrub_FindsDamageInAValueThatIsCachedAndDeleted(StoreLayout layout)
    {
        using var store = Filled(layout);
        store.TryGet(Key(100), new ByteWriter()).Should().BeTrue();
        var table = FlipBitOf(Value(100));
        var batch = new StoreBatch();
        batch.Delete(Key(100));
        store.Write(batch);
        store.Flush();

        Invoking(() => Scrub(store)).Should().Throw<StorageException>().WithMessage($"*{Path.GetFileName(table)}*");
    }

    [Theory]
    [InlineData("CURRENT")]
    [InlineData("MANIFEST-*")]
    [InlineData("*.sst")]
    public void Scrub_FindsAFileThatTheNextStartWouldMiss(string pattern)
    {
        using var store = Filled(StoreLayout.Split);

        File.Delete(Directory.GetFiles(_directory, pattern)[0]);

        Invoking(() => Scrub(store)).Should().Throw<StorageException>().Which.MayBeDamage.Should().BeTrue();
    }

    [Fact]
    public async Task Scrub_BesideFlushesAndMerges_FindsNoDamage()
    {
        using var store = Filled(StoreLayout.Split);
        var rewriting = Task.Run(() =>
        {
            for (var round = 0; round < 30; round++)
            {
                var batch = new StoreBatch();
                batch.Delete(Key(round));
                batch.Put("k"u8, Value(round));
                store.Write(batch);
                store.Merge();
            }
        });

        var passes = 0;
        for (; !rewriting.IsCompleted; passes++)
            Scrub(store);

        await rewriting;
        passes.Should().BePositive();
    }

    /// <summary>DAMAGE-2. RocksDB refuses all writes once one of its own merges has met damage.</summary>
    [Theory]
    [InlineData(StoreLayout.Split)]
    [InlineData(StoreLayout.Unified)]
    public void Merge_ThatWouldMeetDamage_Fails_AndTheStoreTakesWrites(StoreLayout layout)
    {
        using var store = Filled(layout);
        FlipBitOf(Value(100));
        var batch = new StoreBatch();
        batch.Delete(Key(1));
        store.Write(batch);

        Invoking(store.Merge).Should().Throw<StorageException>();

        store.Write(batch);
        store.Flush();
    }

    private static byte[] Key(int revision)
    {
        var key = new byte[17];
        key[0] = (byte)'R';
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), revision);
        return key;
    }

    private static byte[] Value(int revision)
    {
        var value = new byte[ValueBytes];
        new Random(revision).NextBytes(value);
        return value;
    }

    /// <summary>Returns the number of steps.</summary>
    private static int Scrub(RocksOrderedStore store, long bytesMax = 100 * ValueBytes)
    {
        var steps = 0;
        for (byte[]? position = []; position is not null; steps++)
            position = store.Scrub(position, bytesMax);
        return steps;
    }

    private RocksOrderedStore Filled(StoreLayout layout)
    {
        var options = new RocksStoreOptions { Layout = layout, CleaningPause = Timeout.InfiniteTimeSpan };
        var store = RocksOrderedStore.Open(_directory, options);
        var batch = new StoreBatch();
        for (var revision = 0; revision < Values; revision++)
            batch.Put(Key(revision), Value(revision));
        batch.Put("k"u8, []);
        store.Write(batch);
        store.Flush();
        return store;
    }

    /// <summary>Returns the path of the table that has the value.</summary>
    private string FlipBitOf(byte[] value)
    {
        int OffsetIn(string path) => File.ReadAllBytes(path).AsSpan().IndexOf(value.AsSpan(1000, 32));

        var table = Directory.GetFiles(_directory, "*.sst").Single(path => OffsetIn(path) >= 0);
        var offset = OffsetIn(table);
        using var file = File.OpenHandle(table, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        RandomAccess.Write(file, [(byte)(value[1000] ^ 4)], offset);
        return table;
    }
}
