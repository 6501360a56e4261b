using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests clients that do not read, missed commits, compactions and snapshots. When its stream is full, a watcher
/// buffers no more events, and remembers only its next revision (W5 to W8, W14).
/// </summary>
public sealed class SlowStreamTests
{
    private static WatchLaneOptions Options(int frames = 2, long bytes = 1 << 20) =>
        new()
        {
            Prng = new Prng(1),
            StreamFramesMax = frames,
            StreamBytesMax = bytes,
        };

    [Fact]
    public void SlowStream_GetsNoMoreThanItsCredit_AndNothingIsLost()
    {
        var fixture = new WatchFixture(Options(frames: 2));
        var stream = fixture.OpenStream();
        stream.Create("a");
        for (var i = 0; i < 10; i++)
            fixture.Put("a", $"{i}");
        stream.Waiting.Should().Be(2);
        fixture.Statistics().LaggingWatchers.Should().Be(1);
        stream
            .ReadAll()
            .Show()
            .Should()
            .Equal("0@2: a=0@2", "0@3: a=1@3", "0@11: a=2@4 a=3@5 a=4@6 a=5@7 a=6@8 a=7@9 a=8@10 a=9@11");
        fixture.Statistics().LaggingWatchers.Should().Be(0);
        fixture.Put("a", "live");
        stream.ReadAll().Show().Should().Equal("0@12: a=live@12");
    }

    [Fact]
    public void SlowStream_IsBoundedInBytes()
    {
        var fixture = new WatchFixture(Options(frames: 1000, bytes: 1000));
        var stream = fixture.OpenStream();
        stream.Create("a");
        for (var i = 0; i < 100; i++)
            fixture.Put("a", new string('x', 300));
        // A stream may exceed its byte limit by one response.
        stream.Waiting.Should().Be(4);
        var events = stream.ReadAll().SelectMany(response => response.Events).Select(e => e.Kv.ModRevision);
        events.Should().Equal(Enumerable.Range(2, 100).Select(revision => (long)revision));
    }

    // W8: each of a thousand clients that never read holds only the responses that its flow-control limit allows, and
    // delays no other client.
    [Fact]
    public void StuckStreams_HoldTheirCreditAndNothingElse()
    {
        var fixture = new WatchFixture(Options(frames: 3));
        var stuck = Enumerable.Range(0, 1000).Select(_ => fixture.OpenStream()).ToList();
        foreach (var stream in stuck)
            stream.Create("a", "b", previous: true);
        var healthy = fixture.OpenStream();
        healthy.Create("a", "b", previous: true);
        for (var i = 0; i < 200; i++)
        {
            fixture.Put("a", $"{i}");
            healthy.Read().Events.Single().Show().Split('(')[0].Should().Be($"a={i}@{i + 2}");
            fixture.Run();
        }

        Assert.All(stuck, stream => stream.Waiting.Should().Be(3));
        fixture.Statistics().LaggingWatchers.Should().Be(1000);
        // Each of the 1,000 streams that are never read holds three responses, for the same three events.
        fixture.Statistics().FramesInFlight.Should().Be(3 * 1000);
        stuck[500].ReadAll().Sum(response => response.Events.Count).Should().Be(200);
    }

    [Fact]
    public void SlowWatchers_OfOneStream_TakeTurns()
    {
        var options = Options(frames: 1) with { FrameBytesMax = 1 };
        var fixture = new WatchFixture(options);
        for (var i = 0; i < 3; i++)
            fixture.Put("a", $"{i}");
        var stream = fixture.OpenStream();
        stream.Request("a", start: 2);
        stream.Request("a", start: 2);
        fixture.Run();
        new[] { stream.Read(), stream.Read() }.Show().Should().Equal("0@4: created", "1@4: created");
        fixture.Run();
        stream
            .ReadAll()
            .Show()
            .Should()
            .Equal("0@2: a=0@2", "1@2: a=0@2", "0@3: a=1@3", "1@3: a=1@3", "0@4: a=2@4", "1@4: a=2@4");
    }

    // W6: a watcher is told about compacted events. They are never skipped silently.
    [Fact]
    public void SlowWatcher_OvertakenByCompaction_IsCancelledWithTheCompactRevision()
    {
        var fixture = new WatchFixture(Options(frames: 1));
        var stream = fixture.OpenStream();
        stream.Create("a");
        for (var i = 0; i < 5; i++)
            fixture.Put("a", $"{i}");
        fixture.Store.Compact(new Revision(5));
        fixture.Run();
        stream.ReadAll().Show().Should().Equal("0@2: a=0@2");
        fixture.NextCancelRound();
        stream.ReadAll().Show().Should().Equal("0@0: canceled compacted=5");
        fixture.Put("a", "after");
        stream.ReadAll().Should().BeEmpty();
        fixture.Statistics().Watchers.Should().Be(0);
    }

    // W7: a lagging watcher loses no event if the store is compacted exactly at the next revision that the watcher
    // needs.
    [Fact]
    public void SlowWatcher_WithACompactionAtItsCursor_LosesNoEvent()
    {
        var fixture = new WatchFixture(Options(frames: 1));
        var stream = fixture.OpenStream();
        stream.Create("a");
        for (var i = 0; i < 5; i++)
            fixture.Put("a", $"{i}");
        fixture.Store.Compact(new Revision(3));
        stream.ReadAll().Show().Should().Equal("0@2: a=0@2", "0@6: a=1@3 a=2@4 a=3@5 a=4@6");
    }

    [Fact]
    public void Gap_InTheCommits_IsReadFromHistory()
    {
        var fixture = new WatchFixture();
        var stream = fixture.OpenStream();
        stream.Create("a");
        stream.Create("a", start: 5);
        fixture.Put("a", "1");
        fixture.CommitUnseen(Change.Put("a", "2"));
        fixture.Put("a", "3");
        fixture.Put("a", "4");
        stream
            .ReadAll()
            .OrderBy(r => r.WatchId)
            .Show()
            .Should()
            .Equal("0@2: a=1@2", "0@4: a=2@3 a=3@4", "0@5: a=4@5", "1@5: a=4@5");
    }

    // The Watch thread misses the last commit, as if its queue were full. No later commit reveals the gap, so the next
    // timer tick must find it.
    [Fact]
    public void Gap_WithoutALaterCommit_IsFilledAtTheNextTick()
    {
        var fixture = new WatchFixture();
        var stream = fixture.OpenStream();
        stream.Create("a");
        fixture.Tick();
        fixture.CommitUnseen(Change.Put("a", "1"));
        fixture.Tick();
        stream.ReadAll().Show().Should().Equal("0@2: a=1@2");
    }

    // W4, W5: after a snapshot, watchers get neither repeated events nor events before their start revision.
    [Fact]
    public void Snapshot_ReplacingTheStore_ReplaysNothingToLiveWatchers()
    {
        var fixture = new WatchFixture();
        fixture.Put("a", "1");
        fixture.Put("a", "2");
        var stream = fixture.OpenStream();
        stream.Create("a");
        stream.Create("a", start: 7);
        var ahead = CopyOf(fixture.Store, more: 2);
        fixture.Store = ahead;
        fixture.Send(WatchMessage.StoreReplaced(ahead));
        stream.ReadAll().Show().Should().Equal("0@5: a=s0@4 a=s1@5");
        fixture.Put("a", "6");
        fixture.Put("a", "7");
        stream.ReadAll().OrderBy(r => r.WatchId).Show().Should().Equal("0@6: a=6@6", "0@7: a=7@7", "1@7: a=7@7");
    }

    // W5: events that the snapshot no longer has are reported as compacted.
    [Fact]
    public void Snapshot_CompactedBeyondAWatcher_CancelsIt()
    {
        var fixture = new WatchFixture();
        fixture.Put("a", "1");
        var stream = fixture.OpenStream();
        stream.Create("a");
        stream.Create("a", start: 6);
        var ahead = CopyOf(fixture.Store, more: 3);
        ahead.Compact(new Revision(4));
        fixture.Store = ahead;
        fixture.Send(WatchMessage.StoreReplaced(ahead));
        fixture.NextCancelRound();
        stream.ReadAll().Show().Should().Equal("0@0: canceled compacted=4");
        fixture.Put("a", "6");
        stream.ReadAll().Show().Should().Equal("1@6: a=6@6");
    }

    // W14: one watcher accepts fragmented responses, and one does not. They share the encoded events, so the test
    // serves them in both orders.
    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    public void LargeTransaction_ArrivesWhole_UnlessItsWatcherTakesFragments(long whole, long inFragments)
    {
        var fixture = new WatchFixture(Options() with { FragmentBytes = 1000, FrameBytesMax = 500 });
        var stream = fixture.OpenStream();
        stream.Create("k", "l", fragment: inFragments == 0);
        stream.Create("k", "l", fragment: inFragments == 1);
        fixture.Commit(Enumerable.Range(0, 20).Select(i => Change.Put($"k{i:00}", new string('x', 100))).ToArray());
        var responses = stream.ReadAll().ToLookup(response => response.WatchId);
        responses[whole].Should().ContainSingle().Which.Events.Should().HaveCount(20);
        var fragments = responses[inFragments].ToList();
        fragments.Count.Should().BeGreaterThan(2);
        Assert.All(fragments.SkipLast(1), response => response.Fragment.Should().BeTrue());
        fragments[^1].Fragment.Should().BeFalse();
        Assert.All(fragments, response => response.CalculateSize().Should().BeInRange(1, 1000));
        fragments.SelectMany(response => response.Events).Should().Equal(responses[whole].Single().Events);
    }

    // A fragment has at least one event, however large.
    [Fact]
    public void Fragments_OfEventsLargerThanTheLimit_HaveOneEach()
    {
        var fixture = new WatchFixture(Options(frames: 100) with { FragmentBytes = 50 });
        var stream = fixture.OpenStream();
        stream.Create("k", "l", fragment: true);
        fixture.Commit(Change.Put("k1", new string('x', 100)), Change.Put("k2", new string('x', 100)));
        fixture.Put("k3", new string('x', 100));
        stream.ReadAll().Select(response => response.Fragment).Should().Equal(true, false, false);
    }

    private static ModelStore CopyOf(ModelStore store, int more)
    {
        var copy = new ModelStore();
        foreach (var item in store.Items)
            copy.Commit([new Change(item.Key, item.Message.Value.ToStringUtf8())]);
        for (var i = 0; i < more; i++)
            copy.Commit([Change.Put("a", $"s{i}")]);
        return copy;
    }
}
