using KvStore.Primitives;

namespace KvStore.Node.Tests;

public sealed class FairQueueTests
{
    private const int CallsMax = 100;

    private readonly FairQueue<QueuedWrite> _queue = new(CallsMax * QueuedCall.OverheadBytes);
    private readonly Dictionary<QueuedWrite, string> _users = [];

    [Fact]
    public void Clients_InAFlood_GetEqualCost()
    {
        var doomed = AddDoomed();
        Add("L", calls: 10, cost: 3);
        Add("s", calls: 10, cost: 1);
        _queue.Remove(doomed);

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
    public void Client_WithManyConnections_InAFlood_GetsOneShare()
    {
        var doomed = AddDoomed();
        for (var connection = 0; connection < 5; connection++)
            Add("a", calls: 10, cost: 1, connection);
        Add("b", calls: 50, cost: 1);
        _queue.Remove(doomed);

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

        order.Should().Be("nLnn");
    }

    [Fact]
    public void OvertakenCalls_GetThreeTurnsOfFour()
    {
        Add("O", calls: 10, cost: 1);
        var doomed = AddDoomed();
        foreach (var user in "abcdefghijkl")
            Add($"{user}", calls: 1, cost: 1);
        _queue.Remove(doomed);

        Take(13).Should().Be("OaOOObOOOcOOO");
    }

    /// <summary>Each busy connection has one call, and makes its next call as soon as that is served.</summary>
    [Theory]
    [InlineData(100, "busy")]
    [InlineData(1000, "busy")]
    [InlineData(1000, "quiet")]
    public void CostlyCall_OfAnIdleFlow_WaitsNoLongerThanInTheOrderOfArrival(int connections, string user)
    {
        var flows = new Dictionary<QueuedWrite, int>();
        void Call(int connection) => flows.Add(Add("busy", calls: 1, cost: 600, connection)[0], connection);
        for (var connection = 0; connection < connections; connection++)
            Call(connection);
        for (var turn = 0; turn < 2.5 * connections; turn++)
            Call(flows[_queue.Take(default, out _)]);

        Add(user, calls: 1, cost: 1_000_000, connection: -1);

        var turnsBefore = 0;
        for (; flows.TryGetValue(_queue.Take(default, out _), out var connection); turnsBefore++)
            Call(connection);
        turnsBefore.Should().BeLessThanOrEqualTo(connections + 1);
    }

    [Fact]
    public void CostlyCall_OfAnIdleFlow_WaitsForOneCallOfEachBusyFlow()
    {
        Add("a", calls: 40, cost: 1);
        Add("b", calls: 40, cost: 1);
        Take(4);

        Add("L", calls: 1, cost: 1000);

        Take(8).Should().Contain("L");
    }

    [Fact]
    public void FullQueue_EvictsFromTheLargestClient_HoweverManyConnectionsItHas()
    {
        for (var connection = 0; connection < CallsMax; connection++)
            Add("flooder", calls: 1, cost: 1, connection);
        Add("honest", calls: 5, cost: 1);

        var losers = new List<string>();
        while (_queue.TryEvict(out var evicted))
            losers.Add(_users[evicted]);

        losers.Should().Equal(Enumerable.Repeat("flooder", 5));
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

    /// <summary>Stands for a flood's calls that will time out. The calls behind them never become due.</summary>
    private QueuedWrite AddDoomed() => Add("doomed", calls: 1, cost: 1_000_000)[0];

    private List<QueuedWrite> Add(string user, int calls, long cost, int connection = 0)
    {
        var added = Enumerable.Range(0, calls).Select(_ => Queued.Write(id: 1, cost)).ToList();
        foreach (var call in added)
        {
            _users.Add(call, user);
            _queue.Add(Queued.Flow(user, connection), call);
        }

        return added;
    }

    /// <summary>Dequeues this many calls, and returns the one-letter names of their users in order.</summary>
    private string Take(int calls) =>
        string.Concat(Enumerable.Range(0, calls).Select(turn => _users[_queue.Take(default, out _)]));
}
