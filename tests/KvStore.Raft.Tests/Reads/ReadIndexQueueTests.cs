using KvStore.Primitives;

namespace KvStore.Raft.Tests;

public sealed class ReadIndexQueueTests
{
    private readonly ReadIndexQueue _queue = new(new RaftOptions { Self = new MemberId(1) });

    [Fact]
    public void Abandon_RefusesEachLocalReadOnce_AndRestartsTheRounds()
    {
        StartRound(context: 10);
        _queue.TryAdd(new ReadRequest(11, MemberId.None, ReadToken.None));
        _queue.TryAdd(new ReadRequest(0, new MemberId(2), new ReadToken(7, 1)));
        var refused = new List<ulong>();
        _queue.Abandon(refused);
        _queue.Abandon(refused);
        refused.Should().Equal(10UL, 11UL);
        (_queue.Count, _queue.RoundCount, _queue.LatestRound).Should().Be((0, 0, 0UL));
    }

    [Fact]
    public void Recycle_ListOfAConfirmedRound_ServesALaterRoundWithoutItsOldReads()
    {
        var first = Confirm(StartRound(context: 10));
        _queue.Recycle(first);
        Confirm(StartRound(context: 11));
        var third = Confirm(StartRound(context: 12));
        third.Should().BeSameAs(first);
        (third.Single().Context, _queue.Count).Should().Be((12UL, 0));
    }

    [Fact]
    public void Token_WithoutASequenceNumber_IsNone() =>
        (ReadToken.None.IsNone, new ReadToken(0, 1).IsNone).Should().Be((true, false));

    private ulong StartRound(ulong context)
    {
        _queue.TryAdd(new ReadRequest(context, MemberId.None, ReadToken.None));
        _queue.TryStartRound(new LogIndex(5)).Should().BeTrue();
        return _queue.NextRound();
    }

    private List<ReadRequest> Confirm(ulong round)
    {
        _queue.TryTakeConfirmed(round, out _, out var requests).Should().BeTrue();
        return requests;
    }
}
