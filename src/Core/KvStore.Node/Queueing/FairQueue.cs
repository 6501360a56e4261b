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
/// With finish times alone, a costly call or a flow with many calls could time out under a load that etcd carries in
/// the order of arrival. So a call is due when that order would have started it. The call of an idle flow is due
/// sooner: after the cost of one call of each busy flow. Due calls come first, but leave a quarter of the cost to the
/// calls that pass them. In a hopeless flood, the flooder's calls are late before they are due.
/// </remarks>
/// <param name="memoryBytesMax">Above this memory of all waiting calls, <see cref="TryEvict"/> removes some.</param>
public sealed class FairQueue<T>(long memoryBytesMax)
    where T : QueuedCall
{
    private const int DuePerPassingCost = 3;

    private readonly Dictionary<Flow, Backlog> _backlogs = [];
    private readonly Dictionary<ClientName, Client> _clients = [];
    private readonly Dictionary<T, Place> _places = [];
    private readonly SortedSet<(long Ticks, long Number)> _latestTurns = [];
    private readonly SortedSet<Backlog> _byFinish = OrderedBy<Backlog>(static flow => (flow.Finish, flow.Number));
    private readonly SortedSet<Backlog> _byDue = OrderedBy<Backlog>(static flow => (flow.Due, flow.Number));
    private readonly SortedSet<Client> _byMemory = OrderedBy<Client>(static client =>
        (client.MemoryBytes, client.Number)
    );
    private long _virtualTime;
    private long _callsAdded;
    private long _memoryBytes;
    private long _waitingCost;
    private long _servedCost;

    // The sum of the costs of each flow's first call.
    private long _roundCost;

    // Due calls may come first while this is positive.
    private long _dueCredit;

    public int Count => _places.Count;

    /// <summary>The earliest <see cref="QueuedCall.LatestTurn"/> of the waiting calls.</summary>
    public Instant? MostUrgentTurn => _latestTurns.Count > 0 ? new Instant(_latestTurns.Min.Ticks) : null;

    public bool HasCallsOf(Flow flow) => _backlogs.ContainsKey(flow);

    public void Add(Flow flow, T call)
    {
        Check.That(call.Cost > 0, "every call advances the virtual time");
        var number = ++_callsAdded;
        if (!_backlogs.TryGetValue(flow, out var backlog))
            backlog = Open(flow, number);
        var due = _servedCost + (backlog.Calls.Count == 0 ? _roundCost : _waitingCost);
        _places.Add(call, new Place(backlog, backlog.Calls.AddLast(call), number, due));
        if (call.LatestTurn is { } latest)
            _latestTurns.Add((latest.Ticks, number));
        _waitingCost += call.Cost;
        CountMemory(backlog, call.MemoryBytes);
        if (backlog.Calls.Count == 1)
            Schedule(backlog);
    }

    /// <summary>
    /// While the calls have too much memory, removes the newest call of the largest flow of the largest client.
    /// </summary>
    public bool TryEvict([NotNullWhen(true)] out T? call)
    {
        call = _memoryBytes > memoryBytesMax ? _byMemory.Max!.Flows.Max!.Calls.Last!.Value : null;
        return call is not null && Remove(call);
    }

    /// <summary>Removes the call whose turn it is. A late call must be refused, and costs its flow nothing.</summary>
    public T Take(Instant now, out bool isLate)
    {
        var backlog = Next();
        var call = backlog.Calls.First!.Value;
        isLate = now > call.LatestTurn;
        if (!isLate)
            Charge(backlog, call.Cost);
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
        if (call.LatestTurn is { } latest)
            _latestTurns.Remove((latest.Ticks, place.Number));
        _waitingCost -= call.Cost;
        _roundCost -= wasFirst ? call.Cost : 0;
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

    private Backlog Next()
    {
        Check.That(Count > 0, "a call waits");
        var mostUrgent = _byDue.Min!;
        return _dueCredit > 0 && _servedCost >= mostUrgent.Due ? mostUrgent : _byFinish.Min!;
    }

    private void Charge(Backlog backlog, long cost)
    {
        if (backlog != _byDue.Min)
            _dueCredit = Math.Min(_dueCredit, 0) + (DuePerPassingCost * cost);
        else if (_dueCredit > 0)
            _dueCredit -= cost;
        _servedCost += cost;
        if (backlog == _byFinish.Min)
            _virtualTime = Math.Max(_virtualTime, backlog.Finish);
        backlog.Start = _virtualTime;
    }

    private Backlog Open(Flow flow, long number)
    {
        if (!_clients.TryGetValue(flow.Client, out var client))
        {
            client = new Client(number);
            _clients.Add(flow.Client, client);
        }

        var backlog = new Backlog(flow, client, number) { Start = _virtualTime };
        _backlogs.Add(flow, backlog);
        return backlog;
    }

    private void Schedule(Backlog backlog)
    {
        var first = backlog.Calls.First!.Value;
        _byFinish.Remove(backlog);
        backlog.Finish = backlog.Start + (first.Cost * backlog.Client.Flows.Count);
        _byFinish.Add(backlog);
        _byDue.Remove(backlog);
        backlog.Due = _places[first].Due;
        _byDue.Add(backlog);
        _roundCost += first.Cost;
    }

    private void CountMemory(Backlog backlog, long bytes)
    {
        var client = backlog.Client;
        client.Flows.Remove(backlog);
        backlog.MemoryBytes += bytes;
        client.Flows.Add(backlog);
        _byMemory.Remove(client);
        client.MemoryBytes += bytes;
        _byMemory.Add(client);
        _memoryBytes += bytes;
    }

    private void Close(Backlog backlog)
    {
        Check.That(backlog.MemoryBytes == 0, "a flow without calls has no memory");
        _byFinish.Remove(backlog);
        _byDue.Remove(backlog);
        _backlogs.Remove(backlog.Flow);
        backlog.Client.Flows.Remove(backlog);
        if (backlog.Client.Flows.Count == 0)
        {
            _byMemory.Remove(backlog.Client);
            _clients.Remove(backlog.Flow.Client);
        }

        if (_backlogs.Count > 0)
            return;
        _virtualTime = 0;
        _dueCredit = 0;
    }

    /// <summary>The number breaks ties: the older item comes first. Remove an item before changing its key.</summary>
    private static SortedSet<TItem> OrderedBy<TItem>(Func<TItem, (long Key, long Number)> rank) =>
        new(Comparer<TItem>.Create((left, right) => rank(left).CompareTo(rank(right))));

    /// <summary>The call is due when the served cost reaches `Due`.</summary>
    private readonly record struct Place(Backlog Backlog, LinkedListNode<T> Node, long Number, long Due);

    private sealed class Client(long number)
    {
        public long Number => number;

        public SortedSet<Backlog> Flows { get; } = OrderedBy<Backlog>(static flow => (flow.MemoryBytes, flow.Number));

        public long MemoryBytes { get; set; }
    }

    /// <summary>The waiting calls of one flow.</summary>
    private sealed class Backlog(Flow flow, Client client, long number)
    {
        public Flow Flow => flow;

        public Client Client => client;

        public long Number => number;

        public LinkedList<T> Calls { get; } = [];

        /// <summary>The virtual time at which the flow began to wait, or had its last turn.</summary>
        public long Start { get; set; }

        public long Finish { get; set; }

        public long Due { get; set; }

        public long MemoryBytes { get; set; }
    }
}

/// <summary>The calls of one client in one queue, for metrics and `kvctl top`.</summary>
public readonly record struct WaitingClient(ClientName Name, int Calls, TimeSpan LongestWait);
