using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests the memory limits for live watch events, for one round of event delivery, and for the watchers themselves.
/// </summary>
public sealed class WatchMemoryTests
{
    private static readonly WatchLaneOptions _usual = new() { Prng = new Prng(1) };
    private static readonly string _value = new('x', 600);

    [Fact]
    public void ClientThatReadsNothing_IsGivenUp_OnlyWhileLiveEventsFillTheirMemory()
    {
        var fixture = new WatchFixture(_usual with { LiveBytesMax = 1200 });
        var stuck = fixture.OpenStream();
        var alike = fixture.OpenStream();
        var reading = fixture.OpenStream();
        foreach (var stream in new[] { stuck, alike, reading })
            stream.Create("a");
        fixture.Put("a", _value);
        reading.ReadAll();
        fixture.Tick(TimeSpan.FromSeconds(60));
        fixture.Tick(TimeSpan.FromSeconds(60));
        stuck.IsGivenUp.Should().BeFalse("the streams share the event");

        fixture.Put("a", _value);
        fixture.Put("a", "from the store");
        reading.ReadAll().Sum(static response => response.Events.Count).Should().Be(2);
        fixture.Tick(TimeSpan.FromSeconds(60));
        (stuck.IsGivenUp, alike.IsGivenUp, reading.IsGivenUp).Should().Be((true, true, false));
    }

    [Fact]
    public void RevisionsBeyondOnePass_ComeInSeveralPasses()
    {
        var fixture = new WatchFixture(_usual with { PassBytesMax = 1000 });
        for (var put = 0; put < 7; put++)
            fixture.Put("a", _value);
        StreamProbe[] streams = [fixture.OpenStream(), fixture.OpenStream()];
        streams[0].Request("a", start: 2, previous: true);
        streams[1].Request("a", "b", start: 3);
        fixture.Run();

        streams[0]
            .ReadAll()
            .SelectMany(static response => response.Events)
            .Select(static change => change.Kv.ModRevision)
            .Should()
            .Equal(2, 3, 4, 5, 6, 7, 8);
        streams[1]
            .ReadAll()
            .SelectMany(static response => response.Events)
            .Select(static change => change.Kv.ModRevision)
            .Should()
            .Equal(3, 4, 5, 6, 7, 8);
    }

    [Fact]
    public void RevisionBeyondOnePass_CancelsOnlyItsWatcher_AndIsNeverSentInPart()
    {
        var fixture = new WatchFixture(_usual with { PassBytesMax = 1000 });
        foreach (var key in new[] { "a", "b", "c" })
            fixture.Put(key, _value);
        var greedy = fixture.OpenStream();
        var modest = fixture.OpenStream();
        greedy.Create("a", "z", previous: true);
        modest.Create("a", "y");

        fixture.Commit(Change.Delete("a"), Change.Delete("b"), Change.Delete("c"));
        fixture.NextCancelRound();

        greedy
            .ReadAll()
            .Show()
            .Should()
            .Equal(
                "0@0: canceled \"kvstore: the events of one revision are too large for this member's memory: list the keys again\""
            );
        modest.ReadAll().Show().Should().Equal("0@5: a-@5 b-@5 c-@5");
    }

    [Fact]
    public void RevisionBeyondOnePass_LeavesAWatcherOfTheFutureAlone()
    {
        var fixture = new WatchFixture(_usual with { PassBytesMax = 1000 });
        var stream = fixture.OpenStream();
        stream.Create("a", "z", start: 3);

        fixture.Commit(Change.Put("a", _value), Change.Put("b", _value), Change.Put("c", _value));
        fixture.Put("a", "now");

        stream.ReadAll().Show().Should().Equal("0@3: a=now@3");
    }

    /// <summary>
    /// Three watchers read their past events at the same time. They watch different keys, so they share no memory.
    /// </summary>
    [Fact]
    public void PastEvents_OfDifferentKeys_EachCountInFull()
    {
        var fixture = new WatchFixture(_usual with { PastBytesMax = 1000 });
        string[] keys = ["a", "b", "c"];
        Array.ForEach(keys, key => fixture.Put(key, _value));
        var streams = Array.ConvertAll(keys, _ => fixture.OpenStream());
        foreach (var (stream, key) in streams.Zip(keys))
            fixture.Post(WatchMessage.CreateWatcher(stream.Id, Past(key)));
        fixture.Run();

        var late = fixture.OpenStream();
        late.Create("a", start: 2);

        late.Waiting.Should().Be(0);
        Array.ForEach(streams, static stream => stream.ReadAll());
        fixture.Run();
        late.ReadAll().Sum(static response => response.Events.Count).Should().Be(1);
    }

    [Fact]
    public void RevisionInManyOverlappingRanges_IsSentToAFewAtATime()
    {
        var fixture = new WatchFixture(_usual with { PassBytesMax = 20_000, PastBytesMax = 1 });
        var streams = Enumerable.Range(0, 50).Select(_ => fixture.OpenStream()).ToList();
        foreach (var (index, stream) in streams.Index())
            stream.Create("a", $"z{index}");

        fixture.Commit([.. Enumerable.Range(0, 100).Select(static key => Change.Put($"k{key}", "v"))]);

        streams.Count(static stream => stream.Waiting > 0).Should().BeInRange(1, 6);
        var events = new int[streams.Count];
        while (streams.FindIndex(static stream => stream.Waiting > 0) is >= 0 and var next)
        {
            events[next] += streams[next].Read().Events.Count;
            fixture.Run();
        }

        events.Should().AllBeEquivalentTo(100);
    }

    [Fact]
    public void RequestsWithLongKeys_WaitOutsideTheLane()
    {
        var fixture = new WatchFixture(_usual with { RequestBytesMax = 1000 });
        var stream = fixture.OpenStream();
        bool TryCreate() => fixture.Lane.TryPost(WatchMessage.CreateWatcher(stream.Id, Past(_value)));

        (TryCreate(), TryCreate(), TryCreate(), fixture.Lane.TryPost(WatchMessage.RequestProgress(stream.Id)))
            .Should()
            .Be((true, true, false, true));

        fixture.Run();
        TryCreate().Should().BeTrue();
    }

    [Fact]
    public void WatchersBeyondTheirMemory_AreRefused_UntilOthersEnd()
    {
        var fixture = new WatchFixture(_usual with { WatcherBytesMax = 2000 });
        var stream = fixture.OpenStream();
        var first = stream.Create(_value);
        stream.Request(_value);
        fixture.Run();
        stream.Read().CancelReason.Should().Be("etcdserver: too many requests");

        stream.Cancel(first);
        stream.Read();
        stream.Create(_value);
    }

    private static WatcherRequest Past(string key) =>
        new(
            System.Text.Encoding.UTF8.GetBytes(key),
            RangeEnd: default,
            new Revision(2),
            WatchId: 0,
            WatchFilters.None,
            WantsPrevious: false,
            WantsProgress: false,
            MayFragment: false
        );
}
