using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Api.Tests;

public sealed class WatchQueueTests
{
    private readonly WatchQueue _queue = new() { EndCall = static () => { } };

    [Fact]
    public void Frames_WrittenWhileOthersAreRead_ComeInOrder()
    {
        Write(1, 2, 3);
        Read(1).Should().Equal(1L);
        Write(4);
        Write(5, 6);
        _queue.Count.Should().Be(3);
        Read(10).Should().Equal(2L, 3, 4, 5, 6);
        _queue.Count.Should().Be(0);
    }

    [Fact]
    public async Task Waiter_IsWokenByAFlush_AndNotWhileItHasFramesLeft()
    {
        var waiting = _queue.WaitAsync().AsTask();
        _queue.TryWrite(Frame(1));
        waiting.IsCompleted.Should().BeFalse();
        _queue.TryWrite(Frame(2));
        _queue.Flush();
        await waiting.WaitAsync(TimeSpan.FromSeconds(30));
        Read(1).Should().Equal(1L);
        _queue.WaitAsync().AsTask().IsCompleted.Should().BeTrue();
        Read(1).Should().Equal(2L);
        _queue.WaitAsync().AsTask().IsCompleted.Should().BeFalse();
    }

    [Fact]
    public void Closed_GivesNothingOutAndTakesNothing()
    {
        Write(1, 2);
        Read(1).Should().Equal(1L);
        _queue.TryWrite(Frame(3)).Should().BeTrue();
        _queue.Close();
        _queue.Flush();
        Read(1).Should().BeEmpty();
        _queue.TryWrite(Frame(4)).Should().BeFalse();
        _queue.WaitAsync().AsTask().IsCompleted.Should().BeTrue();
    }

    [Fact]
    public async Task Frames_OfARunningLane_AllComeInOrder()
    {
        const long Last = 200_000;
        var lane = Task.Run(() =>
        {
            for (var revision = 1L; revision <= Last; revision++)
            {
                _queue.TryWrite(Frame(revision)).Should().BeTrue();
                if (revision % 7 == 0 || revision == Last)
                    _queue.Flush();
            }
        });
        for (var expected = 1L; expected <= Last; )
        {
            await _queue.WaitAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(30));
            while (_queue.TryRead(out var frame))
                frame.Content.HeaderRevision.Value.Should().Be(expected++);
        }

        await lane;
        _queue.Count.Should().Be(0);
    }

    private static WatchFrame Frame(long revision) => new(WatchId: 0, new(new Revision(revision)));

    private void Write(params ReadOnlySpan<long> revisions)
    {
        foreach (var revision in revisions)
            _queue.TryWrite(Frame(revision)).Should().BeTrue();
        _queue.Flush();
    }

    private List<long> Read(int atMost)
    {
        List<long> read = [];
        while (read.Count < atMost && _queue.TryRead(out var frame))
            read.Add(frame.Content.HeaderRevision.Value);
        return read;
    }
}
