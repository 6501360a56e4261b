using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// A flooding client sends a healthy cluster two to four times the writes that its members can apply, through some or
/// all members, and then drops to half of that capacity. A quiet client writes all the time, through any member. In
/// half of the runs, the disks are slow. Only the flooding client's writes may be refused, and only during the flood.
/// </summary>
internal sealed class OverloadPhase
{
    private const string Flooder = "flooder";
    private const string QuietClient = "quiet client";

    /// <summary>The minimum throughput under overload, as a share of what the members can apply.</summary>
    private const double RateShareMin = 0.75;

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _quietInterval = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan _compactionInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _stageTime = TimeSpan.FromSeconds(3);

    private readonly NodeRun _run;
    private readonly Dictionary<MemberId, QueuedWrites> _queues = [];
    private readonly Dictionary<(MemberId, RequestId), Action<Reply>> _calls = [];
    private readonly HashSet<RequestId> _refused = [];
    private readonly Dictionary<MemberId, int> _entriesOfLastBatch = [];
    private SteadyClient? _steady;
    private Stage _stage;
    private double _load;
    private int _floodedMembers;
    private int _doneWhileMeasured;
    private ulong _nextValue;
    private Revision _compacted;

    public OverloadPhase(NodeRun run, ulong seed)
    {
        _run = run;
        EntryTime = TimeSpan.FromMilliseconds(new Prng(seed ^ 0x10AD).Between(15, 30));
    }

    private enum Stage
    {
        Beginning,
        Measured,
        Draining,
        Normal,
        Over,
    }

    /// <summary>How long each sync takes; zero while the disks are fast.</summary>
    public TimeSpan SlowSync { get; private set; }

    /// <summary>How long a member needs to apply one entry.</summary>
    private TimeSpan EntryTime { get; }

    private SimulatedWorld World => _run.World;

    public static SeedReport NewReport() =>
        new(
            new Dictionary<string, int>
            {
                ["a write was refused for lack of time"] = 2_000,
                ["a write was refused for lack of memory"] = 2_000,
                [$"a write of the {QuietClient} waited for its turn"] = 500,
                ["the disks were slow"] = 20,
                ["a compaction got through an overload"] = 400,
                ["a steady renewal succeeded"] = 500,
            },
            answeredPerSeed: 300
        );

    /// <summary>
    /// Adapts the options to entries that are slow to apply, by keeping apply batches short. The log keeps its
    /// production limits, so that it can hold all writes that the members admit at once.
    /// </summary>
    public static NodeOptions Scale(NodeOptions options)
    {
        var usual = new NodeOptions { DataDirectory = options.DataDirectory };
        return options with
        {
            ApplyBatchMax = 1,
            ApplyBatchBytesMax = 1,
            UncommittedBytesMax = usual.UncommittedBytesMax,
            BacklogBytesMax = usual.BacklogBytesMax,
            HeldBytesMax = usual.HeldBytesMax,
            InflightBytesMax = usual.InflightBytesMax,
        };
    }

    public void Run()
    {
        foreach (var member in _run.Active)
            _queues[member.Id] = new QueuedWrites(
                _run,
                member,
                waitingMax: (int)World.Chance.Between(60, 300),
                _timeout
            );
        var term = _run.Leader!.Node!.Status.Term;
        _steady = new SteadyClient(_run, _run.AnyMember());
        _steady.Begin(new LeaseId(1));
        _run.Must(() => !_steady.Lease.IsNone, "no lease is granted");

        BeginFlood();
        Stay(Stage.Beginning);
        Stay(Stage.Measured);
        Drain();
        _load = 0.5;
        Stay(Stage.Normal);
        _stage = Stage.Over;
        _steady.Stop();
        _run.Must(() => _calls.Count == 0 && _steady.IsIdle, "a call gets no answer after an overload");

        var doable = _stageTime / EntryTime;
        if (_doneWhileMeasured < RateShareMin * doable)
            World.Fail(
                $"the overloaded cluster did {_doneWhileMeasured} writes, and can do {doable:F0} with syncs of {SlowSync}"
            );
        if (_run.Active.Any(member => member.Node!.Status.Term != term))
            World.Fail("an overload has caused an election");
    }

    public bool OnReply(MemberId member, RequestId request, in Reply reply)
    {
        if (!_calls.Remove((member, request), out var then))
            return _steady?.OnReply(request, reply) ?? false;
        _queues[member].OnReply(request, reply);
        then(reply);
        return true;
    }

    public void OnEntryApplied(MemberId member, RequestId request)
    {
        _entriesOfLastBatch[member] = _entriesOfLastBatch.GetValueOrDefault(member) + 1;
        if (_refused.Contains(request))
            World.Fail($"request {request} was refused, and member {member} has applied it");
    }

    /// <summary>
    /// Returns the simulated time that a member needs to apply its last batch of entries, and forgets that batch.
    /// </summary>
    public TimeSpan TakeApplyTime(MemberId member) =>
        _entriesOfLastBatch.Remove(member, out var entries) ? entries * EntryTime : TimeSpan.Zero;

    private void BeginFlood()
    {
        if (World.Chance.Below(2) == 0)
        {
            World.Sometimes("the disks were slow");
            SlowSync = World.Between(EntryTime, _run.Options.ElectionTimeout / 5);
        }

        _load = World.Chance.Between(2, 4);
        _floodedMembers = (int)World.Chance.Between(1, _run.Active.Count);
        World.Note($"overload: through {_floodedMembers} members, entries of {EntryTime}, syncs of {SlowSync}");
        foreach (var queue in _queues.Values)
            Repeat(() => _run.Options.TickInterval, queue.Release);
        Repeat(() => World.Between(TimeSpan.Zero, 2 * EntryTime / _load), Flood);
        Repeat(() => _quietInterval, () => Put(QuietClient, _run.AnyMember()));
        Repeat(() => _compactionInterval, Compact);
    }

    private void Stay(Stage stage)
    {
        _stage = stage;
        World.Note($"overload: {stage} at {_load} times the limit");
        World.RunUntil(World.Now + _stageTime);
    }

    private void Drain()
    {
        _stage = Stage.Draining;
        var began = World.Now;
        var open = _calls.Keys.ToList();
        _run.Must(() => !open.Exists(_calls.ContainsKey), "the writes of a flood never end");
        if (World.Now - began > 2 * _timeout)
            World.Fail($"the writes of a flood lasted for another {World.Now - began}");
    }

    private void Repeat(Func<TimeSpan> pause, Action act) => World.After(pause(), () =>
        {
            if (_stage == Stage.Over)
                return;
            act();
            Repeat(pause, act);
        });

    private void Flood()
    {
        if (_stage != Stage.Draining)
            Put(Flooder, _run.Active[World.Chance.Below(_floodedMembers)]);
    }

    private void Put(string client, NodeMember member)
    {
        var write = new Write(client, World.Chance.Below(NodeClients.Keys), ++_nextValue, World.Now, _stage);
        var request = _run.Clients.History.Begin(isWrite: true);
        _calls[(member.Id, request)] = reply =>
        {
            if (reply.Error is null)
                OnDone(request, write, reply.Revision);
            else
                OnFailed(request, write, reply.Error);
        };
        var command = ClientCalls.Put(request, write.Key, write.Value, 0, default);
        _queues[member.Id].Propose(client, new Proposal(request, command));
    }

    private void OnDone(RequestId request, Write write, Revision revision)
    {
        _run.Clients.History.OnAnswer(request, revision);
        _run.Clients.History.OnWritten(write.Key, revision, write.Value);
        if (_stage == Stage.Measured)
            _doneWhileMeasured++;
        var took = World.Now - write.Began;
        if (write.Client == QuietClient && took > _timeout)
            World.Fail(
                $"a write of the {QuietClient} took {took} in the stage {write.Stage}, with syncs of {SlowSync}"
            );
    }

    private void OnFailed(RequestId request, Write write, EtcdError error)
    {
        _run.Clients.History.Forget(request);
        _refused.Add(request);
        if (error != EtcdErrors.TooManyRequests || write.Client == QuietClient || write.Stage == Stage.Normal)
            World.Fail($"a write of the {write.Client} failed with '{error}' in the stage {write.Stage}");
    }

    private void Compact()
    {
        var revision = _run.Clients.History.Heard;
        if (revision <= _compacted)
            return;
        _compacted = revision;
        var request = new RequestId(World.Chance.NextUInt64() | (1UL << 63));
        var member = _run.AnyMember().Id;
        _calls[(member, request)] = reply =>
        {
            World.Sometimes("a compaction got through an overload");
            if (reply.Error is not null)
                World.Fail($"a compaction failed with '{reply.Error}'");
        };
        _queues[member].Send(new Proposal(request, ClientCalls.Compact(request, revision)));
    }

    private sealed record Write(string Client, int Key, ulong Value, Instant Began, Stage Stage);
}
