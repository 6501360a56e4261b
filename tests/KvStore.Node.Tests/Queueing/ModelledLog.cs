using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Simulates the <see cref="WriteQueue"/>s of the members in front of a replicated log. The log is modelled as a link
/// with limited bandwidth and a delay, and a disk whose sync stores all writes that have arrived. Time advances in
/// milliseconds.
/// </summary>
internal sealed class ModelledLog(int members, long floorBytes = WriteWindow.FloorBytesDefault)
{
    private static readonly TimeSpan _step = TimeSpan.FromMilliseconds(1);

    private readonly WriteQueue[] _queues =
    [
        .. Enumerable.Range(0, members).Select(_ => NewQueue(members, floorBytes)),
    ];
    private readonly List<ModelledClient> _clients = [];
    private readonly Dictionary<RequestId, (ModelledClient Client, Instant Began)> _calls = [];
    private readonly Queue<(RequestId Id, Instant Arrival)> _sent = [];
    private readonly List<RequestId> _syncing = [];
    private Instant _now;
    private Instant _linkFreeAt;
    private Instant _syncEndsAt;
    private ulong _lastId;

    public double MegabytesPerSecond { get; set; } = 20;

    public int DistanceMillis { get; set; }

    public int SyncMillis { get; set; } = 2;

    /// <summary>If set, this gives the time of each sync, in place of <see cref="SyncMillis"/>.</summary>
    public Func<int>? NextSyncMillis { get; set; }

    public double DiskMegabytesPerSecond { get; set; } = double.PositiveInfinity;

    public long? StoreBytesPerSecondMax { get; set; }

    private long SyncingBytes => _syncing.Sum(id => _calls[id].Client.Cost);

    private PacedMoment Progress => new(_now, StoreBytesPerSecondMax);

    public ModelledClient Add(ModelledClient client)
    {
        _clients.Add(client);
        return client;
    }

    /// <summary>Clears the clients' latencies, and runs the model.</summary>
    public void Run(double seconds)
    {
        _clients.ForEach(static client => client.LatencyMillis.Clear());
        for (var end = _now + TimeSpan.FromSeconds(seconds); _now < end; _now += _step)
        {
            Sync();
            foreach (var queue in _queues)
            {
                while (queue.HasNext(_now))
                    Release(queue);
            }

            foreach (var client in _clients)
            {
                for (var calls = client.TakeDueCalls(_step); calls > 0; calls--)
                    Begin(client);
            }
        }
    }

    private static WriteQueue NewQueue(int voters, long floorBytes) =>
        new(
            new WriteWindow(floorBytes, bytesMax: 32 << 20) { Voters = voters },
            long.MaxValue,
            ModelledClient.ServerTimeout
        );

    private void Begin(ModelledClient client)
    {
        var id = new RequestId(++_lastId);
        _calls.Add(id, (client, _now));
        var queue = _queues[client.Member];
        var write = Queued.Write(
            id.Value,
            client.Cost,
            latestTurn: _now + (client.Timeout * QueuedWrite.TimeoutShare),
            since: _now
        );
        if (queue.TryAdmit(id, write.Cost, Progress))
            Send(id);
        else
            queue.Add(Queued.Flow("client", _clients.IndexOf(client)), write);
    }

    private void Release(WriteQueue queue)
    {
        var id = queue.TakeNext(Progress, out var isLate).Proposal.Id;
        if (!isLate)
            Send(id);
        else if (_calls.Remove(id, out var call))
            call.Client.OnRefused();
    }

    private void Send(RequestId id)
    {
        var start = _linkFreeAt > _now ? _linkFreeAt : _now;
        _linkFreeAt = start + TimeSpan.FromMicroseconds(_calls[id].Client.Cost / MegabytesPerSecond);
        _sent.Enqueue((id, _linkFreeAt + TimeSpan.FromMilliseconds(DistanceMillis)));
    }

    private void Sync()
    {
        if (_now < _syncEndsAt)
            return;
        foreach (var id in _syncing)
        {
            _calls.Remove(id, out var call);
            _queues[call.Client.Member].OnReply(id, isApplied: true, _now);
            call.Client.OnAnswer(_now - call.Began);
        }

        _syncing.Clear();
        while (_sent.TryPeek(out var entry) && entry.Arrival <= _now)
            _syncing.Add(_sent.Dequeue().Id);
        if (_syncing.Count == 0)
            return;
        var syncMillis = NextSyncMillis?.Invoke() ?? SyncMillis;
        _syncEndsAt = _now + TimeSpan.FromMilliseconds(syncMillis + (SyncingBytes / DiskMegabytesPerSecond / 1000));
    }
}

/// <summary>
/// A simulated client connection. Its callers either wait for each answer before the next call, or call at a fixed
/// rate.
/// </summary>
internal sealed class ModelledClient(int member, int valueBytes)
{
    private double _scheduled;
    private int _open;

    public static TimeSpan ServerTimeout => TimeSpan.FromSeconds(7);

    public TimeSpan Timeout { get; init; } = ServerTimeout;

    public int Member => member;

    public long Cost => WriteWindow.CostOf(valueBytes);

    public int Callers { get; init; }

    public int CallsPerSecond { get; init; }

    public List<double> LatencyMillis { get; } = [];

    public int Refused { get; private set; }

    public double DoneMegabytes => LatencyMillis.Count * Cost / 1e6;

    public int TakeDueCalls(TimeSpan passed)
    {
        _scheduled += CallsPerSecond * passed.TotalSeconds;
        var calls = Math.Max((int)_scheduled, Callers - _open);
        _scheduled %= 1;
        _open += calls;
        return calls;
    }

    public void OnRefused()
    {
        _open--;
        Refused++;
    }

    public void OnAnswer(TimeSpan took)
    {
        _open--;
        LatencyMillis.Add(took.TotalMilliseconds);
    }
}
