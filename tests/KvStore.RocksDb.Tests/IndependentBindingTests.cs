using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;
using RocksDbSharp;
using Database = RocksDbSharp.RocksDb;

namespace KvStore.RocksDb.Tests;

/// <summary>
/// Our binding and RocksDbSharp, which comes with the RocksDB package, read each other's data. No other test finds a
/// mistake that our binding makes in both writing and reading.
/// </summary>
public sealed class IndependentBindingTests : IDisposable
{
    private static readonly RocksStoreOptions _unified = RocksOrderedStoreContractTests.Small with
    {
        Layout = StoreLayout.Unified,
    };

    private readonly ScratchDirectory _scratch = new();
    private readonly SortedDictionary<byte[], byte[]> _model = new(OrderedStoreModel.ByBytes);

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(RocksCompression.None, 1)]
    [InlineData(RocksCompression.Lz4, 2)]
    [InlineData(RocksCompression.Zstd, 3)]
    public void ClosedStore_IsReadByRocksDbSharp(RocksCompression compression, int seed)
    {
        var directory = _scratch.NewPath();
        using (var store = RocksOrderedStore.Open(directory, _unified with { Compression = compression }))
        {
            Fill(store, new Prng((ulong)seed));
            store.Merge();
        }

        AssertHoldsTheModel(directory);
    }

    [Fact]
    public void Checkpoint_OfAnOpenStore_IsReadByRocksDbSharp()
    {
        var copy = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(_scratch.NewPath(), _unified);
        Fill(store, new Prng(4));
        store.Checkpoint(copy);
        AssertHoldsTheModel(copy);
    }

    [Fact]
    public void Database_WrittenByRocksDbSharp_IsReadByOurs()
    {
        var directory = _scratch.NewPath();
        var prng = new Prng(5);
        using (var database = Database.Open(new DbOptions().SetCreateIfMissing(), directory))
        {
            for (var round = 0; round < 300; round++)
            {
                var records = OrderedStoreModel.RandomBatch(prng, _model).Read();
                while (records.MoveNext())
                {
                    if (records.Operation == StoreBatch.Operation.Put)
                        database.Put(records.Key, records.Value);
                    else
                        database.Remove(records.Key);
                }
            }
        }

        using var store = RocksOrderedStore.Open(directory, _unified);
        OrderedStoreModel.AssertEqual(_model, store, prng);
    }

    private void Fill(RocksOrderedStore store, Prng prng)
    {
        for (var round = 0; round < 300; round++)
            store.Write(OrderedStoreModel.RandomBatch(prng, _model));
        _model.Should().NotBeEmpty();
    }

    private void AssertHoldsTheModel(string directory)
    {
        using var database = Database.OpenReadOnly(new DbOptions(), directory, errorIfLogFileExists: false);
        using var rows = database.NewIterator();
        rows.SeekToFirst();
        foreach (var (key, value) in _model)
        {
            rows.Valid().Should().BeTrue();
            rows.Key().Should().Equal(key);
            rows.Value().Should().Equal(value);
            database.Get(key).Should().Equal(value);
            rows.Next();
        }

        rows.Valid().Should().BeFalse();
        database.Get([1, 2, 3, 4]).Should().BeNull();
    }
}
