using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;
using Model = System.Collections.Generic.SortedDictionary<byte[], byte[]>;

namespace KvStore.RocksDb.Tests;

/// <summary>Compares the split layout with a sorted map, through all that can happen to a store.</summary>
public sealed class SplitModelTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    /// <summary>The model after each batch. Each batch stores its number, so a store tells which one it has.</summary>
    private readonly List<Model> _states = [new(OrderedStoreModel.ByBytes)];
    private ulong _main;

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    [InlineData(4, true)]
    public void Store_ThroughCleaningAndCrashes_EqualsTheModel(int seed, bool cleansInBackground)
    {
        var prng = new Prng((ulong)seed);
        var pause = cleansInBackground ? TimeSpan.Zero : Timeout.InfiniteTimeSpan;
        var options = RocksOrderedStoreContractTests.Small with { CleaningPause = pause };
        var directory = _scratch.NewPath();
        var store = RocksOrderedStore.Open(directory, options);
        for (var life = 0; life < 8; life++)
        {
            var flushed = Work(store, prng);
            var next = _scratch.NewPath();
            if (prng.Chance(1, 3))
            {
                store.Checkpoint(next);
                flushed = _states.Count - 1;
            }
            else
            {
                CrashImage.Take(directory, next);
            }

            store.Dispose();
            directory = next;
            store = RocksOrderedStore.Open(directory, options);
            var survived = LastBatch(store);
            survived.Should().BeGreaterThanOrEqualTo(flushed);
            _states.RemoveRange(survived + 1, _states.Count - survived - 1);
            OrderedStoreModel.AssertEqual(_states[^1], store, prng);
        }

        store.Dispose();
    }

    /// <summary>Returns the number of the last batch that is surely flushed.</summary>
    private int Work(RocksOrderedStore store, Prng prng)
    {
        var flushed = _states.Count - 1;
        for (var round = 0; round < 6; round++)
        {
            var from = AnyKey(prng);
            var to = prng.Chance(1, 3) ? [] : AnyKey(prng);
            var atScan = _states[^1];
            using var scan = store.Scan(from, to);
            for (var i = 0; i < 5; i++)
                store.Write(NextBatch(prng));
            if (prng.Chance(1, 3))
            {
                store.Flush();
                flushed = _states.Count - 1;
            }

            if (prng.Chance(1, 10))
                store.Merge();
            else
                store.Clean();
            AssertScans(scan, atScan.Where(pair => IsWithin(pair.Key, from, to)));
            AssertReads(store, prng);
        }

        return flushed;
    }

    /// <summary>Appends revisions and deletes old ones, as a member does. Some batches also write any keys.</summary>
    private StoreBatch NextBatch(Prng prng)
    {
        var model = new Model(_states[^1], OrderedStoreModel.ByBytes);
        var batch = prng.Chance(1, 8) ? OrderedStoreModel.RandomBatch(prng, model) : new StoreBatch();
        foreach (var key in _states[^1].Keys.Where(_ => prng.Chance(1, 10)))
        {
            batch.Delete(key);
            model.Remove(key);
        }

        for (var change = 0; change < 8; change++)
        {
            _main++;
            var subs = prng.Chance(1, 30) ? 140UL : 1;
            for (var sub = 0UL; sub < subs; sub++)
                Put(OrderedStoreModel.RevisionKey(_main, sub), RandomValue(prng));
        }

        if (prng.Chance(1, 6))
            Put(AnyKey(prng), RandomValue(prng));
        Put([.. "n"u8], BitConverter.GetBytes(_states.Count));
        _states.Add(model);
        return batch;

        void Put(byte[] key, byte[] value)
        {
            batch.Put(key, value);
            model[key] = value;
        }
    }

    private void AssertReads(RocksOrderedStore store, Prng prng)
    {
        OrderedStoreModel.AssertEqual(_states[^1], store, prng);
        foreach (var (key, former) in _states[^6])
        {
            var exists = _states[^1].TryGetValue(key, out var expected);
            var read = new byte[(expected ?? former).Length];
            Assert.Equal(exists, store.TryGet(key, new ByteWriter()));
            Assert.Equal(exists, store.TryGetMany(key, [new(0, read.Length)], read));
            Assert.True(
                exists ? read.AsSpan().SequenceEqual(expected) : !store.TryGetFromMemory(key, new ByteWriter())
            );
        }
    }

    private static void AssertScans(IStoreScan scan, IEnumerable<KeyValuePair<byte[], byte[]>> expected)
    {
        foreach (var (key, value) in expected)
            Assert.True(scan.MoveNext() && scan.Key.SequenceEqual(key) && scan.Value.SequenceEqual(value));
        Assert.False(scan.MoveNext());
    }

    private static bool IsWithin(ReadOnlySpan<byte> key, byte[] from, byte[] to) =>
        key.SequenceCompareTo(from) >= 0 && (to.Length == 0 || key.SequenceCompareTo(to) < 0);

    private byte[] AnyKey(Prng prng) =>
        prng.Chance(1, 2)
            ? ["AQRSz"u8[prng.Below(5)]]
            : OrderedStoreModel.RevisionKey((ulong)prng.Below((int)_main + 1), sub: 0);

    private static byte[] RandomValue(Prng prng)
    {
        var value = new byte[prng.Chance(1, 20) ? 10_000 : prng.Below(600)];
        prng.Fill(value);
        return value;
    }

    private static int LastBatch(RocksOrderedStore store)
    {
        var number = new ByteWriter();
        return store.TryGet("n"u8, number) ? BitConverter.ToInt32(number.WrittenSpan) : 0;
    }
}
