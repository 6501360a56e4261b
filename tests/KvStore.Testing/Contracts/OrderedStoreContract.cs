using System.Text;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Testing;

/// <summary>
/// The behaviour required of every ordered store. Run on the real and the simulated store, so that the simulator stays
/// accurate.
/// </summary>
public abstract class OrderedStoreContract
{
    protected abstract IOrderedStoreProvider Provider { get; }

    /// <summary>Returns the path of an unused directory whose parent exists.</summary>
    protected abstract string NewDirectory();

    [Fact]
    public void TryGet_KeyNeverWritten_AppendsNothing()
    {
        using var store = Provider.Open(NewDirectory());
        var destination = new ByteWriter();
        store.TryGet("absent"u8, destination).Should().BeFalse();
        destination.WrittenCount.Should().Be(0);
    }

    [Fact]
    public void TryGet_KeyWritten_AppendsToTheDestination()
    {
        using var store = Provider.Open(NewDirectory());
        Put(store, "a", "1");
        var destination = new ByteWriter();
        destination.Write("before:"u8);
        store.TryGet("a"u8, destination).Should().BeTrue();
        Encoding.UTF8.GetString(destination.WrittenSpan).Should().Be("before:1");
    }

    [Fact]
    public void TryGet_EmptyValue_IsThereAndEmpty()
    {
        using var store = Provider.Open(NewDirectory());
        Put(store, "a", "");
        Get(store, "a").Should().Be("");
    }

    [Fact]
    public void TryGet_LargeValue_ComesBackWhole()
    {
        using var store = Provider.Open(NewDirectory());
        var value = new byte[3 << 20];
        new Prng(1).Fill(value);
        var batch = new StoreBatch();
        batch.Put("large"u8, value);
        store.Write(batch);
        store.Flush();
        var destination = new ByteWriter();
        store.TryGet("large"u8, destination).Should().BeTrue();
        destination.WrittenSpan.SequenceEqual(value).Should().BeTrue();
    }

    /// <summary>
    /// The values are spread over two of the store's files and its memtable. The test reads them into one buffer, in
    /// the reverse order of their keys.
    /// </summary>
    [Fact]
    public void TryGetMany_ValuesOfAllSizes_FillTheirPlacesAndNothingElse()
    {
        const int Keys = 150;
        using var store = Provider.Open(NewDirectory());
        var prng = new Prng(2);
        var expected = new byte[1 << 20];
        var places = new ValuePlace[Keys];
        var end = expected.Length;
        for (var key = 0; key < Keys; key++)
        {
            var length = key == 70 ? 300 << 10 : key % 10 * prng.Below(1000);
            end -= length + 1;
            places[key] = new ValuePlace(end, length);
            prng.Fill(expected.AsSpan(end, length));
        }

        for (var round = 0; round < 3; round++)
        {
            store.Flush();
            var batch = new StoreBatch();
            for (var key = round; key < Keys; key += 3)
                batch.Put([1, (byte)key], expected.AsSpan(places[key].Start, places[key].Length));
            store.Write(batch);
        }

        var keys = Enumerable.Range(0, Keys).SelectMany(static key => new byte[] { 1, (byte)key }).ToArray();
        var destination = new byte[expected.Length];
        store.TryGetMany(keys, places, destination).Should().BeTrue();
        destination.AsSpan().SequenceEqual(expected).Should().BeTrue();
    }

    [Theory]
    [InlineData("ad", 2, true)]
    [InlineData("ad", 1, false)]
    [InlineData("ad", 3, false)]
    [InlineData("ab", 2, false)]
    [InlineData("ac", 0, false)]
    public void TryGetMany_SucceedsOnlyIfEachKeyHasAValueOfThatLength(string keys, int secondLength, bool succeeds)
    {
        using var store = Provider.Open(NewDirectory());
        Put(store, "a", "1");
        Put(store, "b", "22");
        Put(store, "d", "44");
        store.Flush();
        var deletion = new StoreBatch();
        deletion.Delete("b"u8);
        store.Write(deletion);
        ValuePlace[] places = [new(0, 1), new(1, secondLength)];
        store.TryGetMany(Encoding.UTF8.GetBytes(keys), places, new byte[8]).Should().Be(succeeds);
    }

    [Fact]
    public void TryGetMany_NoKeys_Succeeds()
    {
        using var store = Provider.Open(NewDirectory());
        store.TryGetMany([], [], []).Should().BeTrue();
    }

    [Fact]
    public void Write_SeveralRecordsOfOneKey_TheLastCounts()
    {
        using var store = Provider.Open(NewDirectory());
        var batch = new StoreBatch();
        batch.Put("a"u8, "1"u8);
        batch.Put("a"u8, "2"u8);
        batch.Put("b"u8, "1"u8);
        batch.Delete("b"u8);
        batch.Delete("c"u8);
        batch.Put("c"u8, "1"u8);
        store.Write(batch);
        All(store).Should().Be("a=2 c=1");
    }

    [Fact]
    public void Write_EmptyBatch_ChangesNothing()
    {
        using var store = Provider.Open(NewDirectory());
        Put(store, "a", "1");
        store.Write(new StoreBatch());
        All(store).Should().Be("a=1");
    }

    [Fact]
    public void Write_BatchUsedAgainAfterClear_HoldsOnlyTheNewRecords()
    {
        using var store = Provider.Open(NewDirectory());
        var batch = new StoreBatch();
        batch.Put("a"u8, "1"u8);
        store.Write(batch);
        batch.Clear();
        batch.Delete("a"u8);
        batch.Put("b"u8, "2"u8);
        store.Write(batch);
        All(store).Should().Be("b=2");
    }

    [Fact]
    public void Scan_Keys_InOrderOfUnsignedBytes()
    {
        using var store = Provider.Open(NewDirectory());
        byte[][] keys =
        [
            [0x00],
            [0x00, 0x00],
            [0x7f],
            [0x80],
            [0x80, 0xff],
            [0xff],
            [0xff, 0x00],
            [0xff, 0xff],
        ];
        foreach (var index in new[] { 5, 2, 7, 0, 3, 6, 1, 4 })
        {
            var batch = new StoreBatch();
            batch.Put(keys[index], keys[index]);
            store.Write(batch);
        }

        var seen = new List<byte[]>();
        using (var scan = store.Scan([], []))
        {
            while (scan.MoveNext())
            {
                scan.Key.SequenceEqual(scan.Value).Should().BeTrue();
                seen.Add(scan.Key.ToArray());
            }
        }

        seen.Should().Equal(keys, static (one, other) => one.AsSpan().SequenceEqual(other));
    }

    [Fact]
    public void Scan_Bounds_LowerIncludedUpperExcluded()
    {
        using var store = Provider.Open(NewDirectory());
        foreach (var key in new[] { "a", "b", "b1", "c" })
            Put(store, key, "1");
        Text(store.Scan("b"u8, "c"u8)).Should().Be("b=1 b1=1");
        Text(store.Scan("b0"u8, "d"u8)).Should().Be("b1=1 c=1");
        Text(store.Scan("b"u8, [])).Should().Be("b=1 b1=1 c=1");
        Text(store.Scan("b"u8, "b"u8)).Should().Be("");
        Text(store.Scan("c"u8, "b"u8)).Should().Be("");
        Text(store.Scan("d"u8, [])).Should().Be("");
        Text(store.ScanAhead("b"u8, "c"u8)).Should().Be("b=1 b1=1");
        Text(store.ScanAhead("d"u8, [])).Should().Be("");
    }

    [Fact]
    public void Scan_WritesAfterItWasOpened_AreNotSeen()
    {
        using var store = Provider.Open(NewDirectory());
        foreach (var key in new[] { "a", "b", "c" })
            Put(store, key, "old");
        var scan = store.Scan([], []);
        var batch = new StoreBatch();
        batch.Delete("b"u8);
        batch.Delete("c"u8);
        batch.Put("a"u8, "new"u8);
        batch.Put("bb"u8, "new"u8);
        store.Write(batch);
        store.Flush();
        Text(scan).Should().Be("a=old b=old c=old");
        All(store).Should().Be("a=new bb=new");
    }

    [Fact]
    public void Scan_AtItsEnd_StaysThere()
    {
        using var store = Provider.Open(NewDirectory());
        Put(store, "a", "1");
        using var scan = store.Scan([], []);
        scan.MoveNext().Should().BeTrue();
        scan.MoveNext().Should().BeFalse();
        scan.MoveNext().Should().BeFalse();
    }

    [Fact]
    public void Flush_ThenReopened_EverythingIsThere()
    {
        var directory = NewDirectory();
        using (var store = Provider.Open(directory))
        {
            Put(store, "a", "1");
            Put(store, "b", "2");
            store.Flush();
            store.Flush();
        }

        using var reopened = Provider.Open(directory);
        All(reopened).Should().Be("a=1 b=2");
    }

    [Fact]
    public void Open_StoreOpenAlready_IsRefusedAsLocked()
    {
        var directory = NewDirectory();
        using var store = Provider.Open(directory);
        var refused = Invoking(() => Provider.Open(directory)).Should().ThrowExactly<StorageException>().Which;
        refused.Failure.Should().Be(StorageFailure.Locked);
        Put(store, "a", "1");
        All(store).Should().Be("a=1");
    }

    [Fact]
    public void Open_TwoDirectories_AreTwoStores()
    {
        using var one = Provider.Open(NewDirectory());
        using var two = Provider.Open(NewDirectory());
        Put(one, "a", "1");
        Put(two, "b", "2");
        All(one).Should().Be("a=1");
        All(two).Should().Be("b=2");
    }

    [Fact]
    public void Checkpoint_OfUnflushedStore_IsCompleteAndIndependent()
    {
        var copy = NewDirectory();
        using var store = Provider.Open(NewDirectory());
        Put(store, "a", "1");
        store.Flush();
        Put(store, "b", "2");
        store.Checkpoint(copy);
        Put(store, "c", "3");
        using var opened = Provider.Open(copy);
        Put(opened, "d", "4");
        All(opened).Should().Be("a=1 b=2 d=4");
        All(store).Should().Be("a=1 b=2 c=3");
    }

    [Fact]
    public void Checkpoint_OfEmptyStore_OpensEmpty()
    {
        var copy = NewDirectory();
        using var store = Provider.Open(NewDirectory());
        store.Checkpoint(copy);
        using var opened = Provider.Open(copy);
        All(opened).Should().Be("");
    }

    [Fact]
    public void Checkpoint_DirectoryExists_IsRefusedAndLeavesItAlone()
    {
        var taken = NewDirectory();
        using (var other = Provider.Open(taken))
        {
            Put(other, "other", "1");
            other.Flush();
        }

        using var store = Provider.Open(NewDirectory());
        Put(store, "a", "1");
        Invoking(() => store.Checkpoint(taken)).Should().ThrowExactly<StorageException>();
        using var untouched = Provider.Open(taken);
        All(untouched).Should().Be("other=1");
    }

    [Fact]
    public void Destroy_ClosedStore_NextOpenIsEmpty()
    {
        var directory = NewDirectory();
        using (var store = Provider.Open(directory))
        {
            Put(store, "a", "1");
            store.Flush();
        }

        Provider.Destroy(directory);
        using var reopened = Provider.Open(directory);
        All(reopened).Should().Be("");
    }

    [Fact]
    public void Destroy_NoStoreThere_DoesNothing() => Provider.Destroy(NewDirectory());

    [Fact]
    public void Destroy_OpenStore_IsRefusedAndHarmless()
    {
        var directory = NewDirectory();
        using var store = Provider.Open(directory);
        Put(store, "a", "1");
        store.Flush();
        var refused = Invoking(() => Provider.Destroy(directory)).Should().ThrowExactly<StorageException>().Which;
        refused.Failure.Should().Be(StorageFailure.Locked);
        All(store).Should().Be("a=1");
    }

    [Fact]
    public void Sizes_AfterAWrite_IncludeItsBytes()
    {
        using var store = Provider.Open(NewDirectory());
        var before = store.Sizes;
        var batch = new StoreBatch();
        batch.Put("a"u8, new byte[1 << 20]);
        store.Write(batch);
        store.Sizes.TotalBytes.Should().BeGreaterThanOrEqualTo(before.TotalBytes + (1 << 20));
    }

    [Fact]
    public void Dispose_Twice_AndUseAfterwards_IsRefused()
    {
        var store = Provider.Open(NewDirectory());
        Put(store, "a", "1");
        store.Dispose();
        store.Dispose();
        Invoking(() => Put(store, "b", "2")).Should().ThrowExactly<ObjectDisposedException>();
        Invoking(() => store.TryGet("a"u8, new ByteWriter())).Should().ThrowExactly<ObjectDisposedException>();
        Invoking(() => store.Scan([], [])).Should().ThrowExactly<ObjectDisposedException>();
        Invoking(store.Flush).Should().ThrowExactly<ObjectDisposedException>();
    }

    /// <summary>
    /// Each batch writes its number under two keys. Readers on other threads must see whole batches, in order.
    /// </summary>
    [Fact]
    public void Scan_BesideAWriter_SeesWholeBatches()
    {
        using var store = Provider.Open(NewDirectory());
        const int BatchesMax = 2000;
        var readers = Enumerable
            .Range(0, 2)
            .Select(_ => Task.Factory.StartNew(() => ReadUntil(store, BatchesMax), TaskCreationOptions.LongRunning))
            .ToArray();
        var batch = new StoreBatch();
        for (var number = 1; number <= BatchesMax; number++)
        {
            batch.Clear();
            batch.Put("x"u8, BitConverter.GetBytes(number));
            batch.Put("y"u8, BitConverter.GetBytes(number));
            store.Write(batch);
        }

        Task.WaitAll(readers);
    }

    /// <summary>
    /// Applies random batches to the store and to a sorted map, with flushes and reopenings in between. Compares full
    /// scans and point lookups.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Store_RandomBatches_EqualsTheModel(int seed)
    {
        var prng = new Prng((ulong)seed);
        var directory = NewDirectory();
        var model = new SortedDictionary<byte[], byte[]>(OrderedStoreModel.ByBytes);
        var store = Provider.Open(directory);
        for (var round = 0; round < 150; round++)
        {
            store.Write(OrderedStoreModel.RandomBatch(prng, model));
            if (prng.Chance(1, 10))
                store.Flush();
            if (prng.Chance(1, 25))
            {
                store.Flush();
                store.Dispose();
                store = Provider.Open(directory);
            }

            if (prng.Chance(1, 5))
                OrderedStoreModel.AssertEqual(model, store, prng);
        }

        OrderedStoreModel.AssertEqual(model, store, prng);
        store.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void WriteSorted_ThenFlushed_IsDurable_AndCanBeChanged(int seed)
    {
        var prng = new Prng((ulong)seed);
        var directory = NewDirectory();
        var model = new SortedDictionary<byte[], byte[]>(OrderedStoreModel.ByBytes);
        for (var round = 0; round < 150; round++)
            OrderedStoreModel.RandomBatch(prng, model);
        using (var filled = Provider.Open(directory))
        {
            foreach (var records in model.Chunk(7))
            {
                var batch = new StoreBatch();
                foreach (var (key, value) in records)
                    batch.Put(key, value);
                filled.WriteSorted(batch);
            }

            filled.Flush();
            OrderedStoreModel.AssertEqual(model, filled, prng);
        }

        using var store = Provider.Open(directory);
        OrderedStoreModel.AssertEqual(model, store, prng);
        for (var round = 0; round < 50; round++)
            store.Write(OrderedStoreModel.RandomBatch(prng, model));
        store.Merge();
        OrderedStoreModel.AssertEqual(model, store, prng);
    }

    protected static void Put(IOrderedStore store, string key, string value)
    {
        var batch = new StoreBatch();
        batch.Put(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value));
        store.Write(batch);
    }

    protected static string? Get(IOrderedStore store, string key)
    {
        var destination = new ByteWriter();
        return store.TryGet(Encoding.UTF8.GetBytes(key), destination)
            ? Encoding.UTF8.GetString(destination.WrittenSpan)
            : null;
    }

    protected static string All(IOrderedStore store) => Text(store.Scan([], []));

    private static string Text(IStoreScan scan)
    {
        var text = new StringBuilder();
        using (scan)
        {
            while (scan.MoveNext())
                text.Append(text.Length == 0 ? "" : " ")
                    .Append(Encoding.UTF8.GetString(scan.Key))
                    .Append('=')
                    .Append(Encoding.UTF8.GetString(scan.Value));
        }

        return text.ToString();
    }

    private static void ReadUntil(IOrderedStore store, int last)
    {
        var seen = 0;
        while (seen < last)
        {
            using var scan = store.Scan([], []);
            if (!scan.MoveNext())
                continue;
            var x = BitConverter.ToInt32(scan.Value);
            Assert.True(scan.MoveNext());
            Assert.Equal(x, BitConverter.ToInt32(scan.Value));
            Assert.True(x >= seen);
            seen = x;
        }
    }
}
