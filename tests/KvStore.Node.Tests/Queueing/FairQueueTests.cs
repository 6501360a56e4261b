using KvStore.Primitives;

namespace KvStore.Node.Tests;

public sealed class FairQueueTests
{
    private const int CallsMax = 100;

    private readonly FairQueue<QueuedWrite> _queue = new(CallsMax * QueuedCall.OverheadBytes);
    private readonly Dictionary<QueuedWrite, string> _users = [];

    [Fact]
    public void Clients_GetEqualCost()
    {
        Add("L", calls: 10, cost: 3);
        Add("s", calls: 10, cost: 1);

        Take(12).Should().Be("ssLsssLsssLs");
    }

    [Fact]
    public void CheapCall_OfAnIdleClient_IsNext()
    {
        Add("a", calls: 50, cost: 10);
        Take(5);

        Add("q", calls: 1, cost: 1);

        Take(2).Should().Be("qa");
    }

    [Fact]
    public void Client_WithManyConnections_GetsOneShare()
    {
        for (var connection = 0; connection < 5; connection++)
            Add("a", calls: 10, cost: 1, connection);
        Add("b", calls: 50, cost: 1);

        Take(40).Count('b').Should().Be(20);
    }

    [Fact]
    public void CostlyCall_BesideEverNewConnections_GetsItsTurn()
    {
        Add("L", calls: 1, cost: 4);
        var order = "";

        for (var connection = 0; connection < 4; connection++)
        {
            Add("n", calls: 1, cost: 1, connection);
            order += Take(1);
        }

        order.Should().Be("nnnL");
    }

    [Fact]
    public void OvertakenCalls_AfterHalfOfTheirTime_GetThreeTurnsOfFour()
    {
        Add("O", calls: 7, cost: 1, latestTurn: new Instant(100));
        foreach (var user in "abcdefghijkl")
            Add($"{user}", calls: 1, cost: 1);

        Take(8, new Instant(49)).Should().Be("Oabcdefg");
        Take(9, new Instant(50)).Should().Be("OOOhOOOij");
    }

    [Fact]
    public void FullQueue_EvictsTheNewestCallOfTheLongestFlow()
    {
        var newest = Add("a", CallsMax, cost: 1)[^1];
        _queue.TryEvict(out _).Should().BeFalse();

        Add("q", calls: 1, cost: 1);

        _queue.TryEvict(out var evicted).Should().BeTrue();
        evicted.Should().BeSameAs(newest);
        _queue.TryEvict(out _).Should().BeFalse();
    }

    [Fact]
    public void LateCall_CostsItsFlowNoTurn()
    {
        _queue.Add(Queued.Flow("a"), Queued.Write(id: 1, latestTurn: new Instant(1)));
        Add("a", calls: 1, cost: 1);
        Add("b", calls: 1, cost: 1);

        _queue.Take(new Instant(2), out var isLate);

        isLate.Should().BeTrue();
        Take(2).Should().Be("ab");
    }

    [Fact]
    public void RemovedCalls_LeaveTheOthersInOrder()
    {
        var calls = Add("a", calls: 4, cost: 1);

        _queue.Remove(calls[0]).Should().BeTrue();
        _queue.Remove(calls[2]).Should().BeTrue();

        _queue.Remove(calls[2]).Should().BeFalse();
        _queue.Take(default, out _).Should().BeSameAs(calls[1]);
        _queue.Take(default, out _).Should().BeSameAs(calls[3]);
        _queue.Clients(default).Should().BeEmpty();
    }

    private List<QueuedWrite> Add(string user, int calls, long cost, int connection = 0, Instant? latestTurn = null)
    {
        var added = Enumerable.Range(0, calls).Select(_ => Queued.Write(id: 1, cost, latestTurn)).ToList();
        foreach (var call in added)
        {
            _users.Add(call, user);
            _queue.Add(Queued.Flow(user, connection), call);
        }

        return added;
    }

    /// <summary>Dequeues this many calls, and returns the one-letter names of their users in order.</summary>
    private string Take(int calls, Instant now = default) =>
        string.Concat(Enumerable.Range(0, calls).Select(turn => _users[_queue.Take(now, out _)]));
}
