using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;
using RocksDbSharp;
using Database = RocksDbSharp.RocksDb;

namespace KvStore.RocksDb.Tests;

public sealed class LayoutTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();
    private readonly SortedDictionary<byte[], byte[]> _model = new(OrderedStoreModel.ByBytes);
    private readonly Prng _prng = new(1);

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(null, StoreLayout.Split)]
    [InlineData(StoreLayout.Unified, StoreLayout.Unified)]
    public void Layout_StaysWithAStore_ItsCopy_AndItsReplacement(StoreLayout? asked, StoreLayout expected)
    {
        var directory = Create(asked);
        var stores = new RocksOrderedStoreProvider(new RocksStoreOptions());
        var copy = _scratch.NewPath();
        var replacement = _scratch.NewPath();

        using var store = stores.Open(directory);
        store.Checkpoint(copy);
        stores.OpenLike(replacement, directory).Dispose();

        new[] { directory, copy, replacement }.Select(stores.LayoutOf).Should().Equal(expected, expected, expected);
        using var read = RocksOrderedStore.OpenForReading(copy)!;
        OrderedStoreModel.AssertEqual(_model, read, _prng);
    }

    /// <summary>An older release opens only the default family. RocksDB would allow that for reading.</summary>
    [Fact]
    public void SplitStore_OpenedAsAnOlderReleaseDoes_IsRefusedAndUnharmed()
    {
        var directory = Create(StoreLayout.Split);
        var options = new DbOptions().SetCreateIfMissing();

        Invoking(() => Database.Open(options, directory)).Should().Throw<RocksDbException>();
        Invoking(() => Database.OpenReadOnly(options, directory, errorIfLogFileExists: false))
            .Should()
            .Throw<RocksDbException>();

        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions());
        OrderedStoreModel.AssertEqual(_model, store, _prng);
    }

    [Fact]
    public void UnifiedStore_WithAKeyThatNamesTheOtherLayout_StaysUnified()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions { Layout = StoreLayout.Unified });
        var batch = new StoreBatch();
        batch.Put(System.Text.Encoding.ASCII.GetBytes(OpenOptions.SplitComparator), []);
        store.Write(batch);
        store.Flush();

        StoreDirectory.LayoutOf(directory).Should().Be(StoreLayout.Unified);
    }

    private string Create(StoreLayout? layout)
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions { Layout = layout });
        for (var round = 0; round < 50; round++)
            store.Write(OrderedStoreModel.RandomBatch(_prng, _model));
        return directory;
    }
}
