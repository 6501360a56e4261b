using System.Diagnostics.CodeAnalysis;
using System.Linq;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Orders waiting calls so that each client gets an equal share of the cost, and divides a client's share equally among
/// its flows (ADR 0076). This is self-clocked fair queueing: the first call of each flow has a virtual finish time, and
/// the earliest one is next. So a cheap call of an idle flow waits for about one such call of each busy flow, however
/// many these have queued. Not thread-safe.
/// </summary>
/// <remarks>
/// With equal shares alone, a flow with many calls could time out under a load that etcd carries in the order of
/// arrival. So a call is overdue when that order would have served it, and half of its time is gone. Overdue calls come
/// first, but leave a quarter of the cost to the fair order. In a hopeless flood, no call becomes overdue.
/// </remarks>
/// <param name="memoryBytesMax">Above this memory of all waiting calls, <see cref="TryEvict"/> removes some.</param>
public sealed class FairQueue<T>(long memoryBytesMax)
    where T : QueuedCall
{
    private const int OverduePerFairCost = 3;

    private readonly Dictionary<Flow, Backlog> _backlogs = [];
    private readonly Dictionary<ClientName, int> _flowCounts = [];
    private readonly Dictionary<T, Place> _places = [];
    private readonly SortedSet<Backlog> _byFinish = OrderedBy(static backlog => backlog.Finish);
    private readonly SortedSet<Backlog> _byHalfTime = OrderedBy(static backlog => backlog.HalfTime.Ticks);
    private readonly SortedSet<Backlog> _byMemory = OrderedBy(static backlog => backlog.MemoryBytes);
    private long _virtualTime;
    private long _backlogsOpened;
    private long _memoryBytes;
    private long _waitingCost;
    private long _servedCost;

    // Overdue calls may come first while this is positive.
    private long _overdueCredit;

    public int Count => _places.Count;

    public void Add(Flow flow, T call)
    {
        Check.That(call.Cost > 0, "every call advances the virtual time");
        if (!_backlogs.TryGetValue(flow, out var backlog))
            backlog = Open(flow);
        _waitingCost += call.Cost;
        _places.Add(call, new Place(backlog, backlog.Calls.AddLast(call), _servedCost + _waitingCost));
        CountMemory(backlog, call.MemoryBytes);
        if (backlog.Calls.Count == 1)
            Schedule(backlog);
    }

    /// <summary>While the calls have too much memory, removes the newest call of the flow that has most.</summary>
    public bool TryEvict([NotNullWhen(true)] out T? call)
    {
        call = _memoryBytes > memoryBytesMax ? _byMemory.Max!.Calls.Last!.Value : null;
        return call is not null && Remove(call);
    }

    /// <summary>Removes the call whose turn it is. A late call must be refused, and costs its flow nothing.</summary>
    public T Take(Instant now, out bool isLate)
    {
        var backlog = Next(now);
        var call = backlog.Calls.First!.Value;
        isLate = now > call.LatestTurn;
        if (!isLate)
            Charge(backlog, call.Cost, IsOverdue(backlog, now));
        Remove(call);
        return call;
    }

    /// <summary>False if the call has already left the queue.</summary>
    public bool Remove(T call)
    {
        if (!_places.Remove(call, out var place))
            return false;
        var backlog = place.Backlog;
        var wasFirst = place.Node.Previous is null;
        backlog.Calls.Remove(place.Node);
        _waitingCost -= call.Cost;
        CountMemory(backlog, -call.MemoryBytes);
        if (backlog.Calls.Count == 0)
            Close(backlog);
        else if (wasFirst)
            Schedule(backlog);
        return true;
    }

    public List<WaitingClient> Clients(Instant now) =>
        [
            .. from backlog in _backlogs.Values
            group backlog.Calls by backlog.Flow.Client into client
            let oldest = client.Min(static calls => calls.First!.Value.Since)
            select new WaitingClient(client.Key, client.Sum(static calls => calls.Count), now - oldest),
        ];

    private Backlog Next(Instant now)
    {
        Check.That(Count > 0, "a call waits");
        var mostUrgent = _byHalfTime.Min!;
        return _overdueCredit > 0 && IsOverdue(mostUrgent, now) ? mostUrgent : _byFinish.Min!;
    }

    private bool IsOverdue(Backlog backlog, Instant now) =>
        now >= backlog.HalfTime && _servedCost >= _places[backlog.Calls.First!.Value].ServedInOrder;

    private void Charge(Backlog backlog, long cost, bool isOverdue)
    {
        _servedCost += cost;
        if (!isOverdue)
            _overdueCredit = Math.Min(_overdueCredit, 0) + (OverduePerFairCost * cost);
        else if (_overdueCredit > 0)
            _overdueCredit -= cost;
        if (backlog == _byFinish.Min)
            _virtualTime = Math.Max(_virtualTime, backlog.Finish);
        backlog.Start = _virtualTime;
    }

    private Backlog Open(Flow flow)
    {
        var backlog = new Backlog(flow, ++_backlogsOpened) { Start = _virtualTime };
        _backlogs.Add(flow, backlog);
        _flowCounts[flow.Client] = _flowCounts.GetValueOrDefault(flow.Client) + 1;
        return backlog;
    }

    private void Schedule(Backlog backlog)
    {
        var first = backlog.Calls.First!.Value;
        _byFinish.Remove(backlog);
        backlog.Finish = backlog.Start + (first.Cost * _flowCounts[backlog.Flow.Client]);
        _byFinish.Add(backlog);
        _byHalfTime.Remove(backlog);
        backlog.HalfTime = first.HalfTime;
        _byHalfTime.Add(backlog);
    }

    private void CountMemory(Backlog backlog, long bytes)
    {
        _byMemory.Remove(backlog);
        backlog.MemoryBytes += bytes;
        _byMemory.Add(backlog);
        _memoryBytes += bytes;
    }

    private void Close(Backlog backlog)
    {
        Check.That(backlog.MemoryBytes == 0, "a flow without calls has no memory");
        _byFinish.Remove(backlog);
        _byHalfTime.Remove(backlog);
        _byMemory.Remove(backlog);
        _backlogs.Remove(backlog.Flow);
        if (--_flowCounts[backlog.Flow.Client] == 0)
            _flowCounts.Remove(backlog.Flow.Client);
        if (_backlogs.Count == 0)
            _virtualTime = 0;
    }

    private static SortedSet<Backlog> OrderedBy(Func<Backlog, long> key) =>
        new(Comparer<Backlog>.Create((left, right) => (key(left), left.Number).CompareTo((key(right), right.Number))));

    /// <summary>In the order of arrival, the call is done when the served cost reaches `ServedInOrder`.</summary>
    private readonly record struct Place(Backlog Backlog, LinkedListNode<T> Node, long ServedInOrder);

    /// <summary>The waiting calls of one flow. Remove a backlog from a sorted set before changing its key.</summary>
    private sealed class Backlog(Flow flow, long number)
    {
        public Flow Flow => flow;

        /// <summary>Breaks ties in the sorted sets: the older backlog comes first.</summary>
        public long Number => number;

        public LinkedList<T> Calls { get; } = [];

        /// <summary>The virtual time at which the flow began to wait, or had its last turn.</summary>
        public long Start { get; set; }

        public long Finish { get; set; }

        public Instant HalfTime { get; set; }

        public long MemoryBytes { get; set; }
    }
}

/// <summary>The calls of one client in one queue, for metrics and `kvctl top`.</summary>
public readonly record struct WaitingClient(ClientName Name, int Calls, TimeSpan LongestWait);
