using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Offers a sound cluster two to four times the writes that its Apply lanes can do, and then half as many as they can.
/// Each member has a <see cref="LoadShedder"/> in front of its node, as the services do. A run is about a hundred times
/// slower than a real member, and its limits in entries are scaled down to match.
/// </summary>
internal sealed class OverloadPhase
{
    private const int InFlightMin = 3;

    /// <summary>The writes done in the measured time are at least this part of what the members can apply.</summary>
    private const double RateShareMin = 0.75;

    private static readonly TimeSpan _latencyMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _compactionInterval = TimeSpan.FromSeconds(2);

    /// <summary>The time until the members shed load, and have usually applied the backlog from before.</summary>
    private static readonly TimeSpan _settlingTime = LoadShedder.BurstTime + TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _measuredTime = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan _recoveryTime = TimeSpan.FromSeconds(5);

    private readonly NodeRun _run;
    private readonly Dictionary<MemberId, LoadShedder> _shedders = [];
    private readonly Dictionary<RequestId, Action<Reply>> _calls = [];
    private readonly HashSet<RequestId> _refused = [];
    private readonly Dictionary<MemberId, int> _unpaidEntries = [];
    private SteadyClient? _steady;
    private Stage _stage;
    private Instant _began;
    private double _load;
    private int _doneWhileMeasured;
    private int _evenPuts;
    private bool _hasShed;
    private ulong _nextValue;
    private Revision _compacted;

    public OverloadPhase(NodeRun run, ulong seed)
    {
        _run = run;
        EntryTime = TimeSpan.FromMilliseconds(new Prng(seed ^ 0x10AD).Between(15, 30));
    }

    private enum Stage
    {
        Settling,
        Measured,
        Recovering,
        Normal,
        Over,
    }

    /// <summary>How long a member needs to apply one entry.</summary>
    private TimeSpan EntryTime { get; }

    private SimulatedWorld World => _run.World;

    private bool IsOverloaded => _load > 1;

    public static SeedReport NewReport() =>
        new(
            new Dictionary<string, int>
            {
                ["a write was shed"] = 10_000,
                ["a write was refused for a backlog"] = 5_000,
                ["a compaction got through an overload"] = 400,
                ["a steady renewal succeeded"] = 500,
            },
            answeredPerSeed: 300
        );

    /// <summary>
    /// Scales the limits to the slow entries: as on a real member, the backlog lasts two seconds, and a batch
    /// milliseconds.
    /// </summary>
    public NodeOptions Scale(NodeOptions options) =>
        options with
        {
            CommitApplyGapMax = (ulong)(TimeSpan.FromSeconds(2) / EntryTime),
            ApplyBatchMax = 1,
            ApplyBatchBytesMax = 1,
        };

    public void Run()
    {
        foreach (var member in _run.Active)
            _shedders[member.Id] = new LoadShedder(_run.Options.ElectionTimeout, InFlightMin);
        var term = _run.Leader!.Node!.Status.Term;
        _steady = new SteadyClient(_run, _run.AnyMember());
        _steady.Begin(new LeaseId(1));
        _run.Must(() => !_steady.Lease.IsNone, "no lease is granted");

        _began = World.Now;
        _load = World.Chance.Between(2, 4);
        Repeat(() => _run.Options.TickInterval, Tick);
        Repeat(PauseBetweenPuts, Put);
        Repeat(() => _compactionInterval, Compact);
        Stay(Stage.Settling, _settlingTime);
        AwaitBacklog();
        Stay(Stage.Measured, _measuredTime);
        _load = 0.5;
        Stay(Stage.Recovering, _recoveryTime);
        Stay(Stage.Normal, TimeSpan.FromSeconds(1));
        _stage = Stage.Over;
        _steady.Stop();
        _run.Must(() => _calls.Count == 0 && _steady.IsIdle, "a call gets no answer after an overload");

        var doable = _measuredTime / EntryTime;
        if (_doneWhileMeasured < RateShareMin * doable)
            World.Fail($"the overloaded cluster did {_doneWhileMeasured} writes, and can do {doable:F0}");
        if (_run.Active.Any(member => member.Node!.Status.Term != term))
            World.Fail("an overload has caused an election");
    }

    public bool OnReply(RequestId request, in Reply reply)
    {
        if (!_calls.Remove(request, out var then))
            return _steady?.OnReply(request, reply) ?? false;
        then(reply);
        return true;
    }

    public void OnEntryApplied(MemberId member, RequestId request)
    {
        _unpaidEntries[member] = _unpaidEntries.GetValueOrDefault(member) + 1;
        if (_refused.Contains(request))
            World.Fail($"request {request} was refused, and member {member} has applied it");
    }

    /// <summary>The time that a member's Apply lane needs for the entries of its last batch.</summary>
    public TimeSpan TakeApplyTime(MemberId member) =>
        _unpaidEntries.Remove(member, out var entries) ? entries * EntryTime : TimeSpan.Zero;

    private void Stay(Stage stage, TimeSpan duration)
    {
        _stage = stage;
        World.Note($"overload: {stage} at {_load} times the limit");
        World.RunUntil(World.Now + duration);
    }

    /// <summary>
    /// If the followers reach their limit in bytes before the limit in entries, the backlog of the first seconds waits
    /// uncommitted in the leader's log. Only the shedders then bound it.
    /// </summary>
    private void AwaitBacklog()
    {
        var open = _calls.Keys.ToList();
        _run.Must(() => !open.Exists(_calls.ContainsKey), "the backlog of a burst is never applied");
        if (World.Now - _began > _settlingTime + LoadShedder.BurstTime)
            World.Fail($"the backlog of a burst lasted {World.Now - _began}");
    }

    private void Repeat(Func<TimeSpan> pause, Action act) => World.After(pause(), () =>
        {
            if (_stage == Stage.Over)
                return;
            act();
            Repeat(pause, act);
        });

    private void Tick()
    {
        foreach (var member in _run.Active)
            _shedders[member.Id].Tick(member.Process!.Now);
    }

    /// <summary>
    /// The puts of an overload arrive at random, and the others evenly. A put here stands for a hundred real ones, so
    /// three at once would be a burst that the usual load of a real member does not have.
    /// </summary>
    private TimeSpan PauseBetweenPuts() =>
        IsOverloaded ? World.Between(TimeSpan.Zero, 2 * EntryTime / _load) : EntryTime / _load;

    private void Put()
    {
        var member = IsOverloaded ? _run.AnyMember() : _run.Active[_evenPuts++ % _run.Active.Count];
        var shedder = _shedders[member.Id];
        if (shedder.Refuses(cost: 1, waited: TimeSpan.Zero, timeout: null))
        {
            OnShed();
            return;
        }

        var write = new Write(World.Chance.Below(NodeClients.Keys), ++_nextValue, World.Now, _stage);
        var request = _run.Clients.History.Begin(isWrite: true);
        shedder.Begin(cost: 1);
        Propose(member, request, ClientCalls.Put(request, write.Key, write.Value, 0, default), reply =>
        {
            shedder.End(cost: 1, World.Now - write.Began, reply.Error);
            if (reply.Error is null)
                OnDone(request, write, reply.Revision);
            else
                OnFailed(request, write, reply.Error);
        });
    }

    private void OnShed()
    {
        World.Sometimes("a write was shed");
        if (!_hasShed && World.Now - _began < LoadShedder.BurstTime)
        {
            World.Sometimes("a long backlog was shed early");
            // A member judges its backlog by a handful of writes here, so only LoadShedderTests holds the exact rule.
            if (_calls.Count * EntryTime < _latencyMax)
                World.Fail("a write of a burst was shed");
        }

        _hasShed = true;
        if (_stage == Stage.Normal)
            World.Fail("a write was shed long after the overload");
    }

    private void OnDone(RequestId request, Write write, Revision revision)
    {
        _run.Clients.History.OnAnswer(request, revision);
        _run.Clients.History.OnWritten(write.Key, revision, write.Value);
        if (_stage == Stage.Measured)
            _doneWhileMeasured++;
        var took = World.Now - write.Began;
        if (write.Stage != Stage.Settling && took > _latencyMax)
            World.Fail($"an accepted write took {took}");
    }

    private void OnFailed(RequestId request, Write write, EtcdError error)
    {
        _run.Clients.History.Forget(request);
        _refused.Add(request);
        World.Sometimes("a write was refused for a backlog");
        if (error != EtcdErrors.TooManyRequests || write.Stage != Stage.Settling)
            World.Fail($"a write failed with '{error}' in the stage {write.Stage}");
    }

    private void Compact()
    {
        var revision = _run.Clients.History.Heard;
        if (revision <= _compacted)
            return;
        _compacted = revision;
        var request = new RequestId(World.Chance.NextUInt64() | (1UL << 63));
        Propose(_run.AnyMember(), request, ClientCalls.Compact(request, revision), reply =>
        {
            World.Sometimes("a compaction got through an overload");
            if (reply.Error is not null)
                World.Fail($"a compaction failed with '{reply.Error}'");
        });
    }

    private void Propose(NodeMember member, RequestId request, byte[] command, Action<Reply> then)
    {
        _calls[request] = then;
        member.Process!.Run(() =>
        {
            if (!member.Node!.TryPropose(request, command))
                World.Fail($"the inbox of member {member.Id} is full");
        });
    }

    private sealed record Write(int Key, ulong Value, Instant Began, Stage Stage);
}
