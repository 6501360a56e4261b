using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Each test starts with one write that uses up the limit on bytes in flight (the write window), and two writes queued
/// behind it.
/// </summary>
public sealed class WriteQueueTests
{
    private readonly WriteQueue _queue = new(
        new WriteWindow(WriteWindow.BytesMin, TimeSpan.FromSeconds(7)),
        long.MaxValue
    );
    private readonly RequestId _first = new(1);

    public WriteQueueTests()
    {
        _queue.TryAdmit(_first, WriteWindow.BytesMin, requestBytes: 0, default).Should().BeTrue();
        _queue.Add(Queued.Flow("a"), Queued.Write(id: 2, latestTurn: default(Instant)));
        _queue.Add(Queued.Flow("a"), Queued.Write(id: 3));
    }

    [Fact]
    public void AbandonedWrite_KeepsItsRoom_UntilTheNodeReplies()
    {
        _queue.Withdraw(_first);
        _queue.HasNext(default).Should().BeFalse();

        _queue.OnRefused(_first);

        _queue.HasNext(default).Should().BeTrue();
        _queue
            .TryAdmit(new RequestId(4), cost: 1, requestBytes: 0, default)
            .Should()
            .BeFalse("the waiting writes come first");
    }

    [Theory]
    [InlineData(100, true)]
    [InlineData(1 << 20, false)]
    public void StoresLimit_CountsTheBytesOfAWrite_NotTheKeysThatItReads(int requestBytes, bool admitsNext)
    {
        var queue = new WriteQueue(_queue.Window, long.MaxValue);
        var limited = new LogProgress(default, AppliedBytes: 0, BytesPerSecondMax: 2 << 20);
        queue.TryAdmit(_first, cost: 1 << 20, requestBytes, limited).Should().BeTrue();
        queue.OnApplied(_first, limited, members: 3);

        queue.TryAdmit(new RequestId(2), cost: 1, requestBytes: 1, limited).Should().Be(admitsNext);
    }

    [Fact]
    public void LostWrite_LosesItsRoom_WhenAProbeIsApplied()
    {
        var later = new LogProgress(default(Instant) + WriteQueue.ProbeIntervalMin, AppliedBytes: 0);

        var probe = _queue.TakeNext(later, out var isLate).Proposal;
        isLate.Should().BeFalse("a log that stands still is no overload");
        _queue.HasNext(later.Now).Should().BeFalse();
        _queue.OnApplied(probe.Id, later, members: 3);

        _queue.IsAdmitted(_first).Should().BeFalse();
        _queue.HasNext(later.Now).Should().BeTrue();
    }
}
