using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests requested and periodic progress notifications (W2 to W4), and the cleanup of closed streams (W12).
/// </summary>
public sealed class ProgressTests
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);

    private readonly WatchFixture _fixture = new(
        new WatchLaneOptions
        {
            Prng = new Prng(7),
            ProgressInterval = _interval,
            StreamFramesMax = 2,
        }
    );

    // W3: a progress request is answered even if a watcher has had no events.
    [Fact]
    public void Request_OnANewWatcher_IsAnsweredForTheWholeStream()
    {
        _fixture.Put("b");
        var stream = _fixture.OpenStream();
        stream.Create("a");
        stream.Create("b", start: 1);
        stream.ReadAll().Show().Should().Equal("1@2: b=v@2");
        stream.RequestProgress();
        stream.ReadAll().Show().Should().Equal("-1@2:");
    }

    [Fact]
    public void Interval_AsLongAsATick_IsExceededByATenthAtMost()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", progress: true);
        var notifications = 0;
        for (var tick = 0; tick < 110; tick++)
        {
            _fixture.Tick(_interval);
            notifications += stream.ReadAll().Count;
        }

        notifications.Should().BeInRange(100, 110);
    }

    [Fact]
    public void Request_WithoutWatchers_IsNotAnswered()
    {
        var stream = _fixture.OpenStream();
        stream.RequestProgress();
        stream.Create("a");
        _fixture.Put("b");
        stream.ReadAll().Should().BeEmpty();
    }

    /// <summary>
    /// W3: the request must be answered although no event follows to trigger the answer. etcd drops such a request.
    /// </summary>
    [Fact]
    public void Request_WhileAWatcherReadsAPastWithoutItsKey_IsAnsweredWithoutAnEvent()
    {
        for (var i = 0; i < 50; i++)
            _fixture.Put("other");
        var stream = _fixture.OpenStream();
        _fixture.Post(
            WatchMessage.CreateWatcher(
                stream.Id,
                new("a"u8.ToArray(), default, new(1), 0, WatchFilters.None, false, false, false)
            )
        );
        stream.RequestProgress();
        stream.ReadAll().Where(static response => !response.Created).Show().Should().Equal("-1@51:");
    }

    /// <summary>
    /// W3: the Watch thread missed the last commit, as if its queue were full. So the watcher starts after a revision
    /// that this thread has not seen.
    /// </summary>
    [Fact]
    public void Request_AfterACommitThatTheLaneMissed_IsAnsweredWithinTwoTicks()
    {
        var stream = _fixture.OpenStream();
        _fixture.CommitUnseen(Change.Put("other", "v"));
        stream.Create("a");
        stream.RequestProgress();
        _fixture.Tick();
        _fixture.Tick();
        stream.ReadAll().Show().Should().Equal("-1@2:");
    }

    // W2: the progress response waits for the lagging watcher, and one response answers all waiting requests.
    [Fact]
    public void Request_WhileAWatcherLags_IsAnsweredAfterItsEvents()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a");
        stream.Create("b");
        for (var i = 0; i < 4; i++)
            _fixture.Put("a", $"{i}");
        stream.RequestProgress();
        stream.RequestProgress();
        stream.Waiting.Should().Be(2);
        stream.ReadAll().Show().Should().Equal("0@2: a=0@2", "0@3: a=1@3", "0@5: a=2@4 a=3@5", "-1@5:");
    }

    [Fact]
    public void Request_WaitingForAWatcherThatIsCancelled_IsAnsweredForTheOthers()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a");
        stream.Create("b", start: 100);
        stream.RequestProgress();
        stream.ReadAll().Should().BeEmpty();
        stream.Cancel(1);
        stream.ReadAll().Show().Should().Equal("1@1: canceled", "-1@1:");
    }

    // W2: a progress request is queued just before a write, and both are handled in one batch. The progress response
    // has the write's revision, so it must follow the write's events.
    [Fact]
    public void Request_InOneBatchWithACommit_IsAnsweredAfterTheEvents()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a");
        _fixture.Post(WatchMessage.RequestProgress(stream.Id));
        _fixture.Put("a", "1");
        stream.ReadAll().Show().Should().Equal("0@2: a=1@2", "-1@2:");
    }

    [Fact]
    public void Interval_WithoutEvents_BringsANotification()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", progress: true);
        stream.Create("a");
        _fixture.Put("b");
        _fixture.Tick(_interval - TimeSpan.FromMilliseconds(1));
        stream.ReadAll().Should().BeEmpty();
        // A periodic progress notification may be late by a tenth of the interval.
        _fixture.Tick(_interval / 10 + TimeSpan.FromMilliseconds(1));
        stream.ReadAll().Show().Should().Equal("0@2:");
        _fixture.Tick(_interval * 1.1);
        stream.ReadAll().Show().Should().Equal("0@2:");
    }

    [Fact]
    public void Interval_WithEvents_BringsNoNotification()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", progress: true);
        _fixture.Tick(_interval * 1.1);
        stream.ReadAll().Show().Should().Equal("0@1:");
        _fixture.Put("a", "1");
        _fixture.Tick(_interval * 1.1);
        stream.ReadAll().Show().Should().Equal("0@2: a=1@2");
        _fixture.Tick(_interval * 1.1);
        stream.ReadAll().Show().Should().Equal("0@2:");
    }

    [Fact]
    public void Interval_WhileTheWatcherLags_BringsNoNotification()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", progress: true);
        for (var i = 0; i < 4; i++)
            _fixture.Put("a", $"{i}");
        _fixture.Tick(_interval * 1.1);
        stream.Waiting.Should().Be(2);
        stream.ReadAll().Show().Should().Equal("0@2: a=0@2", "0@3: a=1@3", "0@5: a=2@4 a=3@5");
    }

    // W12: closing a stream frees its watchers and its queued responses.
    [Fact]
    public void CloseStream_LeavesNothing()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", progress: true);
        stream.Create("a", "b");
        stream.Create("c", start: 50);
        for (var i = 0; i < 9; i++)
            _fixture.Put("a", $"{i}");
        stream.RequestProgress();
        stream.Cancel(0);
        _fixture.Statistics().Should().Be(new WatchStatistics(1, 2, 1, 2, 2, 3, stream.WaitingBytes));
        stream.Close();
        stream.Close();
        stream.Cancel(1);
        _fixture.Put("a", "x");
        _fixture.Statistics().Should().Be(WatchStatistics.Empty with { EventsSent = 2 });
    }

    // W12: a closed stream already refuses responses before the Watch service has reported that it is closed.
    [Fact]
    public void Stream_WhoseSinkIsGone_IsForgotten()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a");
        stream.IsGone = true;
        _fixture.Put("a");
        _fixture.Statistics().Streams.Should().Be(0);
        _fixture.Statistics().Watchers.Should().Be(0);
        stream.Close();
    }
}
