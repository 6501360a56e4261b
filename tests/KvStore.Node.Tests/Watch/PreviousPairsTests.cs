using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>The Watch lane reads the prev_kvs that its watchers need in bounded batches, and no others.</summary>
public sealed class PreviousPairsTests
{
    private readonly RealStore _store = new();
    private readonly WatchFixture _fixture;
    private readonly StreamProbe _stream;

    public PreviousPairsTests()
    {
        _fixture = new WatchFixture(real: _store);
        _stream = _fixture.OpenStream();
    }

    [Theory]
    [InlineData(1, 10, 1, new int[0])]
    [InlineData(PreviousPairs.PairsMax + 50, 10, 0, new[] { PreviousPairs.PairsMax, 50 })]
    [InlineData(8, PreviousPairs.BytesMax / 4, 0, new[] { 3, 3, 2 })]
    [InlineData(2, PreviousPairs.BytesMax, 2, new int[0])]
    public void LiveEvents_AreReadInBoundedBatches(int count, int valueBytes, int gets, int[] batches)
    {
        var keys = FillBackwards(count, valueBytes);
        _stream.Create("k", "l", previous: true);

        Commit(keys.Select(Change.Delete));

        PreviousValues().Should().Equal(keys.Select(key => key.PadRight(valueBytes)));
        _store.Rows.Batches.Should().Equal(batches);
        _store.Rows.Gets.Should().Be(gets);
    }

    [Fact]
    public void PastEvents_OfManyRevisions_ShareABatch()
    {
        var keys = FillBackwards(20);
        foreach (var key in keys)
            Commit([Change.Put(key, "new")]);

        _stream.Create("k", "l", start: 3, previous: true);

        PreviousValues().Should().Equal(keys);
        _store.Rows.Batches.Should().Equal(20);
    }

    [Fact]
    public void EventsOfOtherKeysOrFilteredOut_AreNotRead()
    {
        var keys = FillBackwards(4);
        _stream.Create(keys[0], keys[3], filters: WatchFilters.NoPut, previous: true);
        _fixture.OpenStream().Create("k", "l");

        Commit([Change.Delete(keys[0]), Change.Put(keys[1], "new"), Change.Delete(keys[2]), Change.Delete(keys[3])]);

        PreviousValues().Should().Equal(keys[0], keys[2]);
        _store.Rows.Batches.Should().Equal(2);
    }

    [Fact]
    public void EventsOfOverlappingRanges_AreReadOnce()
    {
        var keys = FillBackwards(PreviousPairs.PairsMax + 50);
        _stream.Create("k", "l", previous: true);
        _stream.Create("k", "m", previous: true);

        Commit(keys.Select(Change.Delete));

        PreviousValues().Should().Equal(keys.Concat(keys));
        _store.Rows.Batches.Should().Equal(PreviousPairs.PairsMax, 50);
    }

    [Fact]
    public void KeyPutAndDeletedInOneTxn_IsReadOnce()
    {
        var keys = FillBackwards(2);
        _stream.Create("k", "l", previous: true);

        Commit([Change.Put(keys[0], "new"), Change.Delete(keys[1]), Change.Delete(keys[0])]);

        PreviousValues().Should().Equal(keys[0], keys[1], keys[0]);
        _store.Rows.Batches.Should().Equal(2);
    }

    [Fact]
    public void EventsThatASweepOvertook_HaveNoPreviousKv_AndLaterOnesDo()
    {
        var keys = FillBackwards(3);
        _stream.Create("k", "l", previous: true);
        var late = _store.Commit([.. keys.Select(static key => new[] { Change.Put(key, "new") })]);
        _store.Compact(new Revision(3));
        _store.Sweep();

        _fixture.Send(WatchMessage.Committed(late));

        PreviousValues().Should().Equal(null, keys[1], keys[2]);
        _store.Rows.Batches.Should().Equal(2);
    }

    /// <summary>Writes the keys against their order, so that no scan can step from one to the next.</summary>
    private List<string> FillBackwards(int count, int valueBytes = 0)
    {
        var keys = Enumerable.Range(0, count).Select(static number => $"k{number:D3}").ToList();
        Commit(keys.Select(key => Change.Put(key, key.PadRight(valueBytes))).Reverse());
        _store.Rows.Reset();
        return keys;
    }

    private void Commit(IEnumerable<Change> transaction) =>
        _fixture.Send(WatchMessage.Committed(_store.Commit([transaction.ToArray()])));

    private List<string?> PreviousValues()
    {
        var events = _stream.ReadAll().SelectMany(static response => response.Events);
        return [.. events.Select(static change => change.PrevKv?.Value.ToStringUtf8())];
    }
}
