using System.Text;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Mvcc.Tests;

/// <summary>
/// A read view fetches key-value pairs with an iterator if they are requested in revision order, and with point
/// look-ups otherwise. Both ways must return the requested pair.
/// </summary>
public sealed class RevisionReadsTests : IDisposable
{
    private readonly CountingStore _rows = new(
        new SimulatedStoreProvider(new Prng(1), new SimulatedStoreOptions()).Open("db")
    );
    private readonly MvccStore _store;

    public RevisionReadsTests() => _store = MvccStore.Open(_rows, new MvccOptions(), new SilentTrace());

    public void Dispose() => _rows.Dispose();

    [Fact]
    public void ListOfWhatWasWrittenInOrder_IsReadByOneScan()
    {
        Fill(keys: 500, perTxn: 20);
        _rows.Reset();
        Values().Should().Equal(Enumerable.Range(0, 500).Select(i => $"value{i}"));
        (_rows.Scans, _rows.OpenScans).Should().Be((1, 0));
        _rows.Gets.Should().BeInRange(1, 16);
    }

    [Fact]
    public void HistoryOfOneQuietKey_LoadsNoOtherValue()
    {
        Fill(keys: 5000, perTxn: 20);
        _rows.Reset();
        EventsOf((Key(2500), [.. Key(2500), 0])).Should().Equal("value2500");
        (_rows.Scans, _rows.Gets).Should().Be((0, 1));
    }

    [Fact]
    public void HistoryOfManyBusyKeys_IsScanned_AndHasOnlyThese()
    {
        Fill(keys: 5000, perTxn: 20);
        _rows.Reset();
        EventsOf((Key(100), null)).Should().Equal(Enumerable.Range(100, 4900).Select(i => $"value{i}"));
        (_rows.Scans, _rows.Gets).Should().Be((1, 0));
    }

    [Theory]
    [InlineData(1, 1, new int[0])]
    [InlineData(2, 0, new[] { 2 })]
    [InlineData(2048, 0, new[] { 2048 })]
    [InlineData(2049, 0, new[] { 2048, 1 })]
    public void BatchOfScatteredPairs_IsReadTogether_AndKeepsTheKeyOrder(int keys, int gets, int[] batches)
    {
        FillBackwards(keys);
        _rows.Reset();
        using var view = _store.OpenView();
        BatchedValues(view).Should().Equal(Enumerable.Range(0, keys).Select(i => $"value{i}"));
        (_rows.Scans, _rows.Gets).Should().Be((0, gets));
        _rows.Batches.Should().Equal(batches);
    }

    [Fact]
    public void BatchOfTinyPairs_ReadsThemBeforeItsTablesOutgrowTheBuffer()
    {
        Fill(keys: PairBatch.FullPairsMin + 2, perTxn: 100);
        _rows.Reset();
        using var view = _store.OpenView();
        var batch = new PairBatch(view, new ByteWriter());
        for (var cursor = view.Seek([0], [0], Revision.Zero); cursor.MoveNext(); )
            batch.Append(cursor.Version.Address);
        _rows.Batches.Sum().Should().Be(PairBatch.FullPairsMin);
    }

    [Fact]
    public void LongBatchOfTheWriter_IsReadInShortSteps()
    {
        Fill(keys: 600, perTxn: 100);
        _rows.Reset();
        BatchedValues(_store.Writer).Should().HaveCount(600);
        _rows.Batches.Should().Equal(256, 256, 88);
    }

    [Fact]
    public void BatchOfLargePairs_IsReadInStepsOfLimitedBytes()
    {
        foreach (var number in Enumerable.Range(0, 5))
            InTxn(writer => writer.Put(Key(number), new byte[UnreadPairs.StepBytesMax / 2], LeaseId.None));
        _rows.Reset();
        using var view = _store.OpenView();
        BatchedValues(view).Should().HaveCount(5);
        _rows.Batches.Should().Equal(2, 2, 1);
    }

    [Fact]
    public void BatchOfTheWriter_ReadsTheStoredPairsTogether_AndHasThoseOfItsTransaction()
    {
        FillBackwards(keys: 4);
        _rows.Reset();
        InTxn(writer =>
        {
            writer.Put(Key(1), "new1"u8, LeaseId.None);
            writer.Put(Key(4), "new4"u8, LeaseId.None);
            BatchedValues(writer).Should().Equal("value0", "new1", "value2", "value3", "new4");
        });
        _rows.Gets.Should().Be(0);
        _rows.Batches.Should().Equal(3);
    }

    [Fact]
    public void BatchesOfOneKeyEach_InTheOrderOfWriting_ShareOneScan()
    {
        Fill(keys: 100, perTxn: 20);
        _rows.Reset();
        using var view = _store.OpenView();
        for (var cursor = view.Seek([0], [0], Revision.Zero); cursor.MoveNext(); )
        {
            var batch = new PairBatch(view, new ByteWriter());
            batch.Append(cursor.Version.Address);
            batch.Finish();
        }

        (_rows.Scans, _rows.Gets).Should().Be((1, 9));
        view.PauseList();
        _rows.OpenScans.Should().Be(0);
    }

    [Fact]
    public void BatchOfAViewThatStaysInMemory_ReadsEachPairFromMemory()
    {
        FillBackwards(keys: 3);
        _rows.Reset();
        using var view = _store.OpenView();
        view.StayInMemory();
        BatchedValues(view).Should().Equal("value0", "value1", "value2");
        _rows.Batches.Should().BeEmpty();
    }

    [Fact]
    public void OneKey_IsSearchedFor()
    {
        Fill(keys: 100, perTxn: 10);
        _rows.Reset();
        using var view = _store.OpenView();
        view.TryGet("key0042"u8, Revision.Zero, out var version).Should().BeTrue();
        var pair = new ByteWriter();
        view.CopyKeyValue(version, pair);
        (_rows.Scans, _rows.Gets).Should().Be((0, 1));
    }

    [Fact]
    public void OneKey_ReadAgainAndAgain_IsSearchedForTwiceInEachVersion()
    {
        foreach (var value in (string[])["first", "second"])
        {
            InTxn(writer => writer.Put(Key(1), Encoding.ASCII.GetBytes(value), LeaseId.None));
            _rows.Reset();
            Enumerable.Range(0, 5).Select(_ => ValueOf(_store, Key(1))).ToList().Should().AllBe(value);
            _rows.Gets.Should().Be(2);
        }
    }

    [Fact]
    public void LargePair_ReadAgainAndAgain_IsNotKept()
    {
        InTxn(writer => writer.Put(Key(1), new byte[FrequentPairs.PairBytesMax], LeaseId.None));
        _rows.Reset();
        Enumerable
            .Range(0, 5)
            .Select(_ => ValueOf(_store, Key(1)).Length)
            .ToList()
            .Should()
            .AllBeEquivalentTo(FrequentPairs.PairBytesMax);
        _rows.Gets.Should().Be(5);
    }

    [Fact]
    public void List_ReadAgainAndAgain_KeepsOnlyItsFirstPair()
    {
        Fill(keys: 3, perTxn: 1);
        Values();
        Values();
        _rows.Reset();
        Values().Should().Equal("value0", "value1", "value2");
        _rows.Gets.Should().Be(2);
    }

    [Fact]
    public void KeysThatShareASlot_EachGiveTheirOwnPair()
    {
        Fill(keys: 12, perTxn: 4);
        var store = MvccStore.Open(_rows, new MvccOptions { FrequentPairsMax = 2 }, new SilentTrace());
        var prng = new Prng(3);
        _rows.Reset();
        for (var i = 0; i < 2_000; i++)
        {
            var number = prng.Below(12);
            ValueOf(store, Key(number)).Should().Be($"value{number}");
        }

        _rows.Gets.Should().BeInRange(1_000, 1_900);
    }

    /// <summary>
    /// Keys are overwritten and deleted at random. The reads jump short and long distances in both directions, and also
    /// ask for revisions that have no pair.
    /// </summary>
    [Fact]
    public void ReadsInAnyOrder_GiveWhatASearchGives()
    {
        var prng = new Prng(7);
        Fill(keys: 400, perTxn: 20);
        for (var i = 0; i < 400; i++)
        {
            var key = Key(prng.Below(400));
            InTxn(writer =>
            {
                if (prng.Below(4) == 0)
                    writer.DeleteRange(key, []);
                else
                    writer.Put(key, Encoding.ASCII.GetBytes($"again{i}"), LeaseId.None);
            });
        }

        using var view = _store.OpenView();
        // These keys are committed after the view is opened, but before it opens its iterator on the store.
        Fill(keys: 10, perTxn: 1);
        var found = 0;
        var missing = 0;
        var at = new ItemRevision(new Revision(2), 0);
        for (var i = 0; i < 20_000; i++)
        {
            at =
                prng.Below(20) == 0
                    ? new ItemRevision(new Revision(2 + prng.Below((int)view.Current.Value - 2)), prng.Below(22))
                : at.Sub < 19 && prng.Below(10) > 0 ? new ItemRevision(at.Main, at.Sub + 1)
                : new ItemRevision(at.Main.Next, 0);
            if (at.Main > view.Current)
                at = new ItemRevision(new Revision(2), 0);
            var expected = new ByteWriter();
            var actual = new ByteWriter();
            var key = new byte[17];
            key[0] = (byte)'R';
            System.Buffers.Binary.BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), at.Main.Value);
            System.Buffers.Binary.BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(9), at.Sub);
            var exists = _rows.TryGet(key, expected);
            view.TryCopyKeyValue(at, actual).Should().Be(exists);
            actual.ToArray().Should().Equal(expected.ToArray());
            (found, missing) = exists ? (found + 1, missing) : (found, missing + 1);
        }

        (found > 1000 && missing > 1000 && _rows.Scans > 10).Should().BeTrue($"{found} {missing} {_rows.Scans}");
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes($"key{number:0000}");

    private static string ValueOf(MvccStore store, byte[] key)
    {
        using var view = store.OpenView();
        view.TryGet(key, Revision.Zero, out var version).Should().BeTrue();
        var pair = new ByteWriter();
        view.CopyKeyValue(version, pair);
        return Protocol(pair.ToArray());
    }

    private List<string> Values()
    {
        var values = new List<string>();
        using var view = _store.OpenView();
        var cursor = view.Seek([0], [0], Revision.Zero);
        while (cursor.MoveNext())
        {
            var pair = new ByteWriter();
            view.CopyKeyValue(cursor.Version, pair);
            values.Add(Protocol(pair.ToArray()));
        }

        return values;
    }

    private static List<string> BatchedValues(MvccReader view)
    {
        var body = new ByteWriter();
        var batch = new PairBatch(view, body);
        var places = new List<Range>();
        var cursor = view.Seek([0], [0], Revision.Zero);
        while (cursor.MoveNext())
        {
            var start = body.WrittenCount;
            batch.Append(cursor.Version.Address);
            places.Add(start..body.WrittenCount);
        }

        batch.Finish();
        return places.ConvertAll(place => Protocol(body.WrittenSpan[place]));
    }

    /// <summary>Returns the value of an encoded KeyValue, which is its field 5.</summary>
    private static string Protocol(ReadOnlySpan<byte> pair)
    {
        while (Wire.TryReadField(ref pair, out var field, out _, out _, out var bytes))
        {
            if (field == 5)
                return Encoding.ASCII.GetString(bytes);
        }

        return "";
    }

    private List<string> EventsOf((byte[] From, byte[]? To) range)
    {
        using var view = _store.OpenView();
        var events = new List<KeyEvent>();
        view.ReadEvents(
                new WantedKeys([range]),
                new Revision(1),
                view.Current,
                1000,
                1 << 20,
                withPrevious: true,
                events
            )
            .Should()
            .Be(view.Current.Next);
        return events.ConvertAll(static change => Protocol(change.KeyValue.Span));
    }

    private void Fill(int keys, int perTxn)
    {
        for (var i = 0; i < keys; i += perTxn)
        {
            InTxn(writer =>
            {
                for (var j = i; j < Math.Min(i + perTxn, keys); j++)
                    writer.Put(Key(j), Encoding.ASCII.GetBytes($"value{j}"), LeaseId.None);
            });
        }
    }

    private void FillBackwards(int keys)
    {
        foreach (var number in Enumerable.Range(0, keys).Reverse())
            InTxn(writer => writer.Put(Key(number), Encoding.ASCII.GetBytes($"value{number}"), LeaseId.None));
    }

    private void InTxn(Action<MvccWriter> write)
    {
        _store.Writer.BeginTxn();
        write(_store.Writer);
        _store.Writer.EndTxn();
        _store.Writer.Commit();
    }
}
