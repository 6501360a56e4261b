using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Runs the Watch thread's code (its lane) over a model store, on the test's thread. No queued message is handled
/// before <see cref="Run"/>.
/// </summary>
internal sealed class WatchFixture : ILane<WatchMessage>, ITraceSink
{
    private readonly Queue<WatchMessage> _inbox = new();
    private long _streams;
    private Instant _now;

    public WatchFixture(WatchLaneOptions? options = null, RealStore? real = null)
    {
        Store = new ModelStore();
        Lane = new WatchLane(
            real?.History ?? Store,
            static () => StateMachine.AuthTable.Empty,
            options ?? new WatchLaneOptions { Prng = new Prng(1) },
            this
        );
        Lane.Attach(this);
    }

    public ModelStore Store { get; set; }

    public WatchLane Lane { get; }

    /// <summary>The maximum number of queued messages that the Watch thread's code handles in one batch.</summary>
    public int BatchMax { get; set; } = 8;

    public bool IsFull { get; set; }

    public List<TraceEvent> Traces { get; } = [];

    public bool TryPost(WatchMessage message, PostingThread poster = PostingThread.Caller)
    {
        if (IsFull)
            return false;
        _inbox.Enqueue(message);
        return true;
    }

    public void Emit(in TraceEvent traceEvent) => Traces.Add(traceEvent);

    public void Post(WatchMessage message) => _inbox.Enqueue(message);

    public void Send(WatchMessage message)
    {
        Post(message);
        Run();
    }

    /// <summary>Runs the Watch thread's code until its message queue is empty.</summary>
    public void Run()
    {
        while (_inbox.Count > 0)
            Step();
    }

    /// <summary>Lets the Watch thread's code handle one batch of queued messages.</summary>
    public void Step()
    {
        var batch = new List<WatchMessage>();
        while (batch.Count < BatchMax && _inbox.TryDequeue(out var message))
            batch.Add(message);
        Lane.Handle(batch.ToArray());
        Store.OpenViews.Should().Be(0);
    }

    public StreamProbe OpenStream()
    {
        var probe = new StreamProbe(this, new WatchStreamId(++_streams));
        Send(WatchMessage.OpenStream(probe.Id, probe));
        return probe;
    }

    public void Commit(params Change[] transaction) => Send(WatchMessage.Committed(Store.Commit(transaction)));

    public void Put(string key, string value = "v") => Commit(Change.Put(key, value));

    public void Delete(string key) => Commit(Change.Delete(key));

    /// <summary>
    /// Commits a transaction without telling the Watch thread, as happens when that thread's queue is full.
    /// </summary>
    public void CommitUnseen(params Change[] transaction) => Store.Commit(transaction);

    public void Tick(TimeSpan passed = default)
    {
        _now += passed;
        Send(WatchMessage.Tick(_now));
    }

    /// <summary>Lets enough time pass for the lane to cancel the watchers that cannot go on.</summary>
    public void NextCancelRound() => Tick(TimeSpan.FromMilliseconds(100));

    public WatchStatistics Statistics()
    {
        Tick();
        return Lane.Statistics;
    }
}
