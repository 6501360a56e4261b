using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Each test starts with one write that uses up the limit on bytes in flight (the write window), and two writes queued
/// behind it.
/// </summary>
public sealed class WriteQueueTests
{
    private const int WindowBytes = 64 << 10;

    private readonly WriteQueue _queue = new(
        new WriteWindow(WindowBytes, WindowBytes),
        long.MaxValue,
        requestTimeout: TimeSpan.Zero
    );
    private readonly RequestId _first = new(1);

    public WriteQueueTests()
    {
        _queue.TryAdmit(_first, WindowBytes + 1, default).Should().BeTrue();
        _queue.Add(Queued.Flow("a"), Queued.Write(id: 2, cost: 1000, latestTurn: default(Instant)));
        _queue.Add(Queued.Flow("a"), Queued.Write(id: 3));
    }

    [Fact]
    public void AbandonedWrite_KeepsItsRoom_UntilTheNodeReplies()
    {
        _queue.Withdraw(_first);
        _queue.HasNext(default).Should().BeFalse();

        _queue.OnReply(_first, isApplied: false, now: default);

        _queue.HasNext(default).Should().BeTrue();
        _queue.TryAdmit(new RequestId(4), cost: 1, default).Should().BeFalse("the waiting writes come first");
    }

    [Fact]
    public void Reserve_TakesOnlySmallWritesOfIdleConnections_AndIsFreedByReplies()
    {
        _queue.Add(Queued.Flow("large"), Queued.Write(id: 4, cost: 513));
        _queue.HasNext(default).Should().BeFalse();

        _queue.Add(Queued.Flow("small"), Queued.Write(id: 5, cost: 512));
        _queue.Add(Queued.Flow("too late"), Queued.Write(id: 6, cost: 512));
        _queue.TakeNext(default, out _).Proposal.Id.Value.Should().Be(5);
        _queue.HasNext(default).Should().BeFalse();

        _queue.OnReply(new RequestId(5), isApplied: false, now: default);
        _queue.Add(Queued.Flow("small"), Queued.Write(id: 7, cost: 512));
        _queue.TakeNext(default, out _).Proposal.Id.Value.Should().Be(7);
    }

    [Fact]
    public void Write_WithAShortDeadline_BehindALostLargeWrite_IsAProbeInTime()
    {
        var queue = new WriteQueue(new WriteWindow(WindowBytes, WindowBytes), long.MaxValue, TimeSpan.FromSeconds(7));
        var start = default(Instant);
        queue.TryAdmit(_first, cost: 1_500_000, default);

        queue.Add(Queued.Flow("a"), Queued.Write(id: 2, cost: 10_000, start + TimeSpan.FromSeconds(1)));

        queue.HasNext(start + TimeSpan.FromMilliseconds(500)).Should().BeTrue();
    }

    [Fact]
    public void LostWrite_LosesItsRoom_WhenAProbeIsApplied()
    {
        var later = new PacedMoment(default(Instant) + TimeSpan.FromMilliseconds(500));

        var probe = _queue.TakeNext(later, out var isLate).Proposal;
        isLate.Should().BeFalse("a log that stands still is no overload");
        _queue.HasNext(later.Now).Should().BeFalse();
        _queue.OnReply(probe.Id, isApplied: true, later.Now);

        _queue.HasNext(later.Now).Should().BeTrue();
    }
}
