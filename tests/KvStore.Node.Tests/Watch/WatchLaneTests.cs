using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests etcd's guarantees for one watcher: creation, cancellation, IDs, start revisions, filters and prev_kv (W10,
/// W11).
/// </summary>
public sealed class WatchLaneTests
{
    private readonly WatchFixture _fixture = new();

    [Fact]
    public void Create_FromNow_SendsOnlyWhatComesAfterTheCreatedResponse()
    {
        _fixture.Put("a", "1");
        var stream = _fixture.OpenStream();
        stream.Request("a");
        _fixture.Run();
        _fixture.Put("a", "2");
        _fixture.Put("b", "other");
        _fixture.Delete("a");
        stream.ReadAll().Show().Should().Equal("0@2: created", "0@3: a=2@3", "0@5: a-@5");
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public void Stream_AfterItsLastRequest_IsCompleteIfACompactionEndsItsWatcher(long start, bool isComplete)
    {
        _fixture.Put("a", "1");
        _fixture.Put("a", "2");
        _fixture.Store.Compact(new Revision(3));
        var stream = _fixture.OpenStream();
        stream.Request("a", start: start);
        _fixture.Post(WatchMessage.EndRequests(stream.Id));

        _fixture.Run();
        _fixture.NextCancelRound();

        stream.ReadAll().Select(static response => response.Canceled).Should().Equal(false, isComplete);
        stream.IsComplete.Should().Be(isComplete);
    }

    [Fact]
    public void Create_InThePast_SendsHistoryFirst()
    {
        _fixture.Put("a", "1");
        _fixture.Put("a", "2");
        _fixture.Put("a", "3");
        var stream = _fixture.OpenStream();
        stream.Create("a", start: 3);
        _fixture.Put("a", "4");
        stream.ReadAll().Show().Should().Equal("0@4: a=2@3 a=3@4", "0@5: a=4@5");
    }

    // W10: the watch starts at the current revision plus one.
    [Fact]
    public void Create_AtTheNextRevision_MissesNothing()
    {
        _fixture.Put("a", "1");
        var stream = _fixture.OpenStream();
        stream.Create("a", start: 3);
        _fixture.Put("a", "2");
        stream.ReadAll().Show().Should().Equal("0@3: a=2@3");
    }

    // W4: a watcher gets neither events nor progress notifications before its start revision.
    [Fact]
    public void Create_InTheFuture_SendsNothingBelowIt()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", start: 4, progress: true);
        _fixture.Put("a", "2");
        _fixture.Put("a", "3");
        stream.RequestProgress();
        _fixture.Tick(TimeSpan.FromHours(1));
        stream.ReadAll().Should().BeEmpty();
        _fixture.Put("a", "4");
        // The progress request has waited until the store reached the start revision.
        stream.ReadAll().Show().Should().Equal("0@4: a=4@4", "-1@4:");
        _fixture.Tick(TimeSpan.FromHours(1));
        _fixture.Tick(TimeSpan.FromHours(1));
        stream.ReadAll().Show().Should().Equal("0@4:");
    }

    // W10: the watcher is first created and then cancelled, with header revision 0. The stream stays open.
    [Fact]
    public void Create_BelowTheCompaction_IsCancelledWithTheCompactRevision()
    {
        _fixture.Put("a", "1");
        _fixture.Put("a", "2");
        _fixture.Put("a", "3");
        _fixture.Store.Compact(new Revision(3));
        var stream = _fixture.OpenStream();
        stream.Request("a", start: 2);
        stream.Request("a", start: 3);
        _fixture.Run();
        _fixture.NextCancelRound();
        stream
            .ReadAll()
            .Show()
            .Should()
            .Equal("0@4: created", "1@4: created", "1@4: a=2@3 a=3@4", "0@0: canceled compacted=3");
        _fixture.Statistics().Watchers.Should().Be(1);
    }

    // WA-7: released clients reopen a compacted watch without a pause.
    [Theory]
    [InlineData(10)]
    [InlineData(99)]
    [InlineData(100)]
    public void CompactedWatch_ThatIsReopenedAtOnce_EndsTenTimesASecond(int tickMillis)
    {
        var stream = OpenStreamAfterCompaction();
        stream.Request("a", start: 2);
        _fixture.Run();
        var turns = 0;

        for (var millis = 0; millis < 10_000; millis += tickMillis)
        {
            _fixture.Tick(TimeSpan.FromMilliseconds(tickMillis));
            while (turns < 1000 && stream.ReadAll().Any(static response => response.Canceled))
            {
                turns++;
                stream.Request("a", start: 2);
                _fixture.Run();
            }
        }

        turns.Should().BeInRange(95, 101);
    }

    // WA-7: progress would tell the compacted watcher's client to resume after the events that it has missed.
    [Fact]
    public void CompactedWatcher_UntilItsRound_DelaysOnlyTheProgressOfItsStream()
    {
        var stream = OpenStreamAfterCompaction();
        stream.Request("a", start: 2);
        stream.Request("a");
        stream.RequestProgress();
        _fixture.Put("a", "3");

        stream.ReadAll().Show().Should().Equal("0@3: created", "1@3: created", "1@4: a=3@4");
        _fixture.NextCancelRound();

        stream.ReadAll().Select(static response => response.WatchId).Should().Equal(0, -1);
    }

    [Fact]
    public void CompactedWatcher_ThatItsClientCancels_DoesNotEndTheNextOneWithItsId()
    {
        var stream = OpenStreamAfterCompaction();
        stream.Request("a", start: 2, watchId: 7);
        _fixture.Run();
        stream.Cancel(7);
        stream.Request("a", watchId: 7);
        _fixture.Run();

        _fixture.NextCancelRound();

        stream.ReadAll().Select(static response => response.Canceled).Should().Equal(false, true, false);
        _fixture.Statistics().Watchers.Should().Be(1);
    }

    [Fact]
    public void Create_WithANegativeStart_IsRefused()
    {
        var stream = _fixture.OpenStream();
        stream.Request("a", start: -1);
        _fixture.Run();
        stream
            .ReadAll()
            .Show()
            .Should()
            .Equal("-1@1: created canceled \"etcdserver: mvcc: required revision has been compacted\"");
        _fixture.Statistics().Ranges.Should().Be(0);
    }

    [Theory]
    [InlineData("b", "a")]
    [InlineData("b", "b")]
    [InlineData("", "\0\0", false)]
    public void Create_OfAnEmptyRange_IsRefused(string key, string rangeEnd, bool isRefused = true)
    {
        var stream = _fixture.OpenStream();
        stream.Request(key, rangeEnd);
        _fixture.Run();
        string[] expected = isRefused ? ["-1@1: created canceled \"mvcc: watcher range is empty\""] : ["0@1: created"];
        stream.ReadAll().Show().Should().Equal(expected);
    }

    [Fact]
    public void Create_WithAnIdInUse_IsRefusedAndChangesNothing()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", watchId: 7).Should().Be(7);
        stream.Request("b", watchId: 7);
        _fixture.Run();
        stream
            .ReadAll()
            .Show()
            .Should()
            .Equal("-1@1: created canceled \"mvcc: duplicate watch ID provided on the WatchStream\"");
        _fixture.Put("a");
        _fixture.Put("b");
        stream.ReadAll().Show().Should().Equal("7@2: a=v@2");
    }

    [Fact]
    public void Create_WithoutAnId_CountsFromZeroAndSkipsIdsInUse()
    {
        var stream = _fixture.OpenStream();
        stream.Create("x", watchId: 2).Should().Be(2);
        stream.Create("a").Should().Be(0);
        stream.Create("a").Should().Be(1);
        stream.Create("a").Should().Be(3);
        stream.Cancel(1);
        stream.Read().Show().Should().Be("1@1: canceled");
        stream.Create("a").Should().Be(4);
        _fixture.OpenStream().Create("a").Should().Be(0);
    }

    // W10: the watcher with id 0 can be cancelled.
    [Fact]
    public void Cancel_OfIdZero_EndsThatWatcherOnly()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a");
        stream.Create("a");
        stream.Cancel(0);
        _fixture.Put("a");
        stream.ReadAll().Show().Should().Equal("0@1: canceled", "1@2: a=v@2");
    }

    [Fact]
    public void Cancel_OfAnUnknownId_IsNotAnswered()
    {
        var stream = _fixture.OpenStream();
        stream.Cancel(0);
        stream.ReadAll().Should().BeEmpty();
    }

    [Fact]
    public void Create_WithAnIdThatWasCancelled_Works()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", watchId: 7);
        stream.Cancel(7);
        stream.Read().Show().Should().Be("7@1: canceled");
        stream.Create("b", watchId: 7).Should().Be(7);
    }

    // W11: a filtered event causes no response, not even an empty one.
    [Theory]
    [InlineData(WatchFilters.NoPut, "0@3: a-@3")]
    [InlineData(WatchFilters.NoDelete, "0@2: a=1@2", "0@4: a=2@4")]
    [InlineData(WatchFilters.NoPut | WatchFilters.NoDelete)]
    public void Filters_DropEventsWithoutATrace(WatchFilters filters, params string[] expected)
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", filters: filters);
        _fixture.Put("a", "1");
        _fixture.Delete("a");
        _fixture.Put("a", "2");
        stream.ReadAll().Show().Should().Equal(expected);
    }

    // W11: updates and deletes have a prev_kv, and creations have none.
    [Fact]
    public void PreviousKv_IsTheVersionBefore_LiveAndFromHistory()
    {
        var live = _fixture.OpenStream();
        live.Create("a", previous: true);
        _fixture.Put("a", "1");
        _fixture.Put("a", "2");
        _fixture.Delete("a");
        _fixture.Put("a", "3");
        live.ReadAll().Show().Should().Equal("0@2: a=1@2", "0@3: a=2@3(1@2)", "0@4: a-@4(2@3)", "0@5: a=3@5");
        var late = _fixture.OpenStream();
        late.Create("a", start: 2, previous: true);
        late.ReadAll().Show().Should().Equal("0@5: a=1@2 a=2@3(1@2) a-@4(2@3) a=3@5");
    }

    // W11: prev_kv is absent if the previous version is compacted.
    [Fact]
    public void PreviousKv_OfTheCompactRevision_IsAbsent()
    {
        _fixture.Put("a", "1");
        _fixture.Put("a", "2");
        _fixture.Put("a", "3");
        _fixture.Store.Compact(new Revision(3));
        var stream = _fixture.OpenStream();
        stream.Create("a", start: 3, previous: true);
        stream.ReadAll().Show().Should().Equal("0@4: a=2@3 a=3@4(2@3)");
    }

    // Includes the open-ended range of advisory GHSA-xg4h: all keys from a given key on.
    [Fact]
    public void Ranges_SingleKeyPrefixAndOpenEnded_SeeExactlyTheirKeys()
    {
        var stream = _fixture.OpenStream();
        stream.Create("b");
        stream.Create("b", "c");
        stream.Create("b", "\0");
        stream.Create("", "\0");
        stream.Create("");
        foreach (var key in new[] { "\0", "a", "b", "ba", "c", "\u00ff" })
            _fixture.Put(key, "");
        var seen = stream
            .ReadAll()
            .GroupBy(response => response.WatchId)
            .OrderBy(group => group.Key)
            .Select(group =>
                string.Join(' ', group.SelectMany(response => response.Events).Select(e => e.Kv.Key.ToStringUtf8()))
            );
        seen.Should().Equal("b", "b ba", "b ba c \u00ff", "\0 a b ba c \u00ff", "\0");
    }

    // W1: the events of one revision are delivered atomically.
    [Fact]
    public void Transaction_OfManyKeys_ArrivesInOneResponse()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", "z");
        _fixture.Commit(Change.Put("a", "1"), Change.Put("b", "2"), Change.Delete("a"), Change.Put("~", "outside"));
        stream.ReadAll().Show().Should().Equal("0@2: a=1@2 b=2@2 a-@2");
    }

    [Fact]
    public void Batch_OfSeveralRevisions_ArrivesInOneResponse()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", "z");
        _fixture.Send(
            WatchMessage.Committed(
                _fixture.Store.Commit([
                    [Change.Put("a", "1")],
                    [Change.Put("b", "1")],
                    [Change.Put("a", "2"), Change.Put("b", "2")],
                ])
            )
        );
        stream.ReadAll().Show().Should().Equal("0@4: a=1@2 b=1@3 a=2@4 b=2@4");
    }

    // A watcher that starts now gets no event at or before the revision in its "created" response.
    [Fact]
    public void Create_WhileTheLaneIsBehindTheStore_StartsAfterWhatIsPublished()
    {
        var unseen = _fixture.Store.Commit([
            [Change.Put("a", "1")],
        ]);
        var stream = _fixture.OpenStream();
        stream.Request("a");
        _fixture.Run();
        _fixture.Send(WatchMessage.Committed(unseen));
        stream.RequestProgress();
        _fixture.Put("a", "2");
        stream.ReadAll().Show().Should().Equal("0@2: created", "-1@2:", "0@3: a=2@3");
    }

    [Fact]
    public void Events_OfManyWatchers_ShareTheirBytes()
    {
        var streams = Enumerable.Range(0, 3).Select(_ => _fixture.OpenStream()).ToList();
        var frames = new List<WatchFrame>();
        var sink = new CollectingSink(frames);
        foreach (var (_, i) in streams.Select((stream, i) => (stream, i)))
        {
            _fixture.Post(WatchMessage.OpenStream(new WatchStreamId(100 + i), sink));
            _fixture.Post(
                WatchMessage.CreateWatcher(
                    new WatchStreamId(100 + i),
                    new WatcherRequest(
                        "a"u8.ToArray(),
                        "b"u8.ToArray(),
                        Revision.Zero,
                        0,
                        WatchFilters.None,
                        i == 2,
                        false,
                        false
                    )
                )
            );
        }

        _fixture.Run();
        frames.Clear();
        _fixture.Put("a");
        frames.Should().HaveCount(3);
        frames[0].Content.Events.Span[0].Equals(frames[1].Content.Events.Span[0]).Should().BeTrue();
        // A creation has no prev_kv, so even the watcher that asked for prev_kv shares the same bytes.
        frames[0].Content.Events.Span[0].Equals(frames[2].Content.Events.Span[0]).Should().BeTrue();
        // The two watchers that did not ask for prev_kv share the whole response.
        frames.Select(frame => frame.Content).Distinct(ReferenceEqualityComparer.Instance).Should().HaveCount(2);
    }

    [Fact]
    public void AnEvent_ForManyWatchersOfAStream_IsFlushedOnce()
    {
        var stream = _fixture.OpenStream();
        var other = _fixture.OpenStream();
        for (var i = 0; i < 10; i++)
            stream.Create("a");
        var before = stream.Flushes;
        var ofOther = other.Flushes;

        _fixture.Put("a");

        (stream.Waiting, stream.Flushes, other.Flushes).Should().Be((10, before + 1, ofOther));
    }

    // Responses with past events or progress are written after the Watch thread has handled its batch of messages.
    // These responses must be flushed too, or the client would wait forever.
    [Fact]
    public void HistoryAndProgressResponses_AreFlushed()
    {
        _fixture.Put("a", "1");
        var stream = _fixture.OpenStream();
        stream.Request("a", start: 2);
        _fixture.Run();
        stream.ReadAll().Show().Should().Equal("0@2: created", "0@2: a=1@2");
        stream.Unflushed.Should().Be(0);
        stream.RequestProgress();
        (stream.Waiting, stream.Unflushed).Should().Be((1, 0));
    }

    private sealed class CollectingSink(List<WatchFrame> frames) : IWatchStreamSink
    {
        public bool TryWrite(in WatchFrame frame)
        {
            frames.Add(frame);
            return true;
        }

        public void Flush() { }

        public void Complete() { }

        public WatchCredit AskForCredit() => default;

        public void GiveUp() { }

        public void Fail(Protocol.EtcdError failure) { }
    }

    private StreamProbe OpenStreamAfterCompaction()
    {
        _fixture.Put("a", "1");
        _fixture.Put("a", "2");
        _fixture.Store.Compact(new Revision(3));
        return _fixture.OpenStream();
    }
}
