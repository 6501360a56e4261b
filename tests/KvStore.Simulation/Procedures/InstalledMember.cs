using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// A member's data directory on a machine, and the processes that run on it. Like a supervisor, this class restarts a
/// process that has crashed, or has exited because it was given a wrong directory. A member that exits on its correct
/// directory stays down.
/// </summary>
internal sealed class InstalledMember : IReplies<Reply>, ITraceSink
{
    /// <summary>Hashing the state after each entry would take most of the run's processor time.</summary>
    private const ulong HashedEvery = 8;

    private readonly ProcedureRun _run;
    private readonly BootstrapPlan _plan;
    private SimulatedStart? _waiting;
    private FencedLog? _fenced;
    private bool _isSwitchedOff;

    /// <summary>Installs the member, and destroys the machine's previous data.</summary>
    public InstalledMember(
        ProcedureRun run,
        TrueCluster cluster,
        Machine machine,
        DataDirectory data,
        BootstrapPlan plan
    )
    {
        (_run, _plan, Cluster, Machine, OwnData) = (run, plan, cluster, machine, data);
        machine.Member?.Destroy();
        machine.Member = this;
        cluster.Add(this);
    }

    public MemberId Id => _plan.Self;

    public TrueCluster Cluster { get; }

    public Machine Machine { get; }

    public DataDirectory OwnData { get; }

    /// <summary>
    /// The wrong data directory that is mounted in place of <see cref="OwnData"/>, or null. Set it only while the
    /// member is off.
    /// </summary>
    public WrongDirectory? Wrong { get; set; }

    public DataDirectory Data => Wrong?.Data ?? OwnData;

    public bool IsFounder => _plan.IsFounder;

    /// <summary>True if the member starts with --force-new-cluster.</summary>
    public bool HasForceFlag { get; init; }

    /// <summary>True if the operator has made the member a read replica.</summary>
    public bool MustNotVote { get; init; }

    public SimulatedProcess? Process { get; private set; }

    public KvNode? Node { get; private set; }

    public PeerStreams? Streams { get; private set; }

    public SimulatedGate? Gate { get; private set; }

    /// <summary>The status of the running process, or the last one of an earlier process.</summary>
    public NodeStatus? Status => Node?.Status;

    /// <summary>The highest revision that any of this member's processes has applied.</summary>
    public Revision Reached { get; private set; }

    public bool IsInstalled => Machine.Member == this;

    public bool IsUp => Process is { IsAlive: true } && Streams?.Process == Process;

    public bool HasExited { get; private set; }

    public string Role =>
        Status switch
        {
            { IsReadReplica: true } => "replica",
            { IsVoter: true } => "voter",
            _ => "learner",
        };

    private SimulatedWorld World => _run.World;

    public void Start()
    {
        if (!IsInstalled || HasExited || _isSwitchedOff || Process is { IsAlive: true })
            return;
        var process = new SimulatedProcess(World, Machine.Address, (_, why) => OnEnded(why))
        {
            LaneDelay = _run.LaneDelay,
        };
        Process = process;
        World.Note($"{this} starts");
        process.Run(() => StartIn(process));
    }

    /// <summary>Kills the process. The member restarts within a few seconds.</summary>
    public void Kill()
    {
        if (Process is not { IsAlive: true } process)
            return;
        process.End();
        OnEnded("killed");
    }

    /// <summary>Kills the process. The member stays down until <see cref="SwitchOn"/>.</summary>
    public void SwitchOff()
    {
        _isSwitchedOff = true;
        Kill();
    }

    public void SwitchOn()
    {
        _isSwitchedOff = false;
        Start();
    }

    public void Destroy()
    {
        SwitchOff();
        World.Note($"{this} loses its data directory");
        Machine.Member = null;
    }

    /// <summary>Installs a member with the same ID and flags on this member's machine.</summary>
    public InstalledMember ReplaceBy(TrueCluster cluster, DataDirectory data) =>
        new(_run, cluster, Machine, data, _plan);

    public void Heal()
    {
        Data.Disk.Faults = static (_, _) => DiskFault.None;
        Process?.Resume();
        Process?.Pause(TimeSpan.Zero);
        SwitchOn();
    }

    /// <summary>Sends a request to the node, or does nothing if the member is down.</summary>
    public void Ask(NodeRequest request, Action<Reply> onReply)
    {
        if (IsUp && Node is { } node)
            Process!.Run(() => node.TryAsk(_run.Expect(onReply), request));
    }

    /// <summary>
    /// Returns what this member reports about itself to a starting peer, or null if the member does not answer.
    /// </summary>
    public MemberReport? Report()
    {
        if (!IsUp)
            return _fenced?.Report ?? _waiting?.Report();
        var status = Status!;
        var report = Gate!.Report();
        // A leader reports that it leads only if no member has a higher term. This stands in for confirmation by a
        // majority.
        report.Leads = status.IsLeader && !Cluster.Remaining.Any(other => other.Status?.Term > status.Term);
        var active = status.Peers.Where(static peer => peer.RecentlyActive).Select(static peer => peer.Member.Value);
        if (report.Leads)
            report.Active.AddRange(active.Append(Id.Value));
        return report;
    }

    public void Complete(RequestId request, in Reply reply) => _run.OnReply(request, reply);

    public void Prolong(RequestId request)
    {
        // The node lifts a call's timeout only for physical compactions and hashes, and simulated clients request
        // neither.
    }

    public void Emit(in TraceEvent traceEvent)
    {
        if (traceEvent.Kind is TraceKind.EntryApplied)
            return;
        World.Sometimes(traceEvent.Kind.ToString());
        World.Note(
            $"{Machine.Name} {traceEvent.Kind} {traceEvent.A} {traceEvent.B} {traceEvent.C} {traceEvent.Detail}"
        );
        if (traceEvent.Kind == TraceKind.BecameLeader)
            Cluster.States.OnLeader(Id, new Term(traceEvent.A));
        if (traceEvent.Kind == TraceKind.Applied && IsUp)
            OnApplied(new LogIndex(traceEvent.C));
    }

    public string Describe()
    {
        var state = HasExited ? "exited" : "down";
        return $"{Machine.Name} {Id} {Role} {(IsUp ? "up" : state)} leader {Status?.Leader} applied {Status?.AppliedIndex}/{Status?.LastIndex}";
    }

    public override string ToString() => $"{Role} {Id} on {Machine.Name} of {Cluster.Name}";

    /// <summary>Starts the node with the same steps as the real server, in the same order.</summary>
    private void StartIn(SimulatedProcess process)
    {
        if (MemberData.HasLog(Data.Disk, _run.Options))
            Open(process, _plan.IsFounder ? _plan : BootstrapPlan.Restart);
        else if (_run.HasDirectoryFaults)
            StartEmpty(process, new SimulatedStart(_run, this, _plan));
        else
            Open(process, _plan);
    }

    private void StartEmpty(SimulatedProcess process, SimulatedStart start)
    {
        _waiting = null;
        var decision = start.Decide();
        switch (decision)
        {
            case StartDecision.Start { Plan: var plan } when plan.Self != Id || plan.Cluster != _plan.Cluster:
                World.Fail($"{this} starts as member {plan.Self} of cluster {plan.Cluster}");
                return;
            case StartDecision.Start { Plan: var plan }:
                Open(process, plan);
                return;
            case StartDecision.Refuse refusal:
                Exit(refusal.Reason);
                return;
            case StartDecision.Replace when Wrong is not null && _run.Directories!.TryAddAgain(this):
                return;
            case StartDecision.Wait wait:
                World.Note($"{this} waits: {wait.Reason}");
                break;
        }

        if (decision.Fence is { } fence && Wrong is { } wrong)
            CountRefusal(wrong, fence.Reason);
        _waiting = start;
        process.After(_run.Options.ElectionTimeout / 2, () => StartEmpty(process, start));
    }

    private void Open(SimulatedProcess process, BootstrapPlan plan)
    {
        var marker = new ForceMarker(Data.Disk, _run.Options);
        var options = _run.Options with { Name = Machine.Name, ForcesNewCluster = HasForceFlag && !marker.IsSpent };
        var claim = new LeaderClaim(World, this, options);
        var streams = new PeerStreams(_run, this, process, claim);
        var platform = new NodePlatform
        {
            Files = Data.Disk,
            Stores = Data.Stores,
            Network = streams,
            Lanes = new SimulatedLanes(process),
            Replies = this,
            Trace = this,
            Changes = _run.Archive?.Observe(this, process),
            Now = () => process.Now,
            Seed = World.Chance.NextUInt64(),
        };
        try
        {
            var node = KvNode.Start(platform, options, plan);
            void TakePart() => CheckOwner(process, node, then: () => Connect(node, options, streams, claim));
            if (node.StartedFenced)
                WaitBehindFence(process, node, TakePart);
            else
                TakePart();
        }
        catch (FencedException fenced)
        {
            Exit(fenced.Message);
        }
    }

    private void WaitBehindFence(SimulatedProcess process, KvNode node, Action then)
    {
        switch (node.Status.HasReplayed ? JudgeFence(node) : null)
        {
            case StartDecision.Refuse refusal:
                Exit(refusal.Reason);
                break;
            // A copy is mounted only for seconds. Most of its waits are cut short, so that it restarts many times.
            case StartDecision.Wait wait when Wrong?.Kind == WrongKind.RolledBack && World.Chance.Chance(3, 4):
                Exit(wait.Reason);
                break;
            case StartDecision.Start when Wrong is { Kind: WrongKind.RolledBack or WrongKind.Wiped }:
                _run.Directories!.CheckFallenFence(this);
                // The member's own directory returns later, and would lack what this directory acknowledges.
                Kill();
                break;
            case StartDecision.Start:
                World.Sometimes($"a fence fell: {Wrong?.Kind}");
                _fenced = null;
                then();
                break;
            default:
                process.After(_run.Options.ElectionTimeout / 4, () => WaitBehindFence(process, node, then));
                break;
        }
    }

    private StartDecision JudgeFence(KvNode node)
    {
        _fenced ??= new DirectoryFence(Data.Disk, _run.Options).Open(node, World.Chance.Fork());
        var decision = _fenced.Decide(SimulatedStart.Survey(_run, Machine, _fenced.Addresses), node.Now);
        if (decision is StartDecision.Wait wait)
            World.Note($"{this} waits: {wait.Reason}");
        return decision;
    }

    private void CheckOwner(SimulatedProcess process, KvNode node, Action then)
    {
        var flags = new OwnFlags(Machine.Name, Machine.PeerUrls);
        var directory = new DirectoryFence(Data.Disk, _run.Options);
        if (!_run.HasDirectoryFaults)
            then();
        else if (!FenceRules.KnowsOwner(node.Status, flags))
            process.After(_run.Options.TickInterval, () => CheckOwner(process, node, then));
        else if (directory.JudgeOwner(node.Status, flags, AskOthers(node.Status.Members)) is { } fence)
            Exit(fence.Reason);
        else
            then();
    }

    private List<AskedPeer> AskOthers(IReadOnlyCollection<Member> members) =>
        SimulatedStart.Survey(_run, Machine, members.Select(static member => member.PeerUrls));

    private void Connect(KvNode node, NodeOptions options, PeerStreams streams, LeaderClaim claim)
    {
        if (Wrong is { MayRun: false, Kind: not WrongKind.Reverted })
            World.Fail($"{this} takes part with a directory that is {Wrong.Kind}, after {Wrong.Refusals} refusals");
        var gate = new SimulatedGate(Data.Disk, options, node, World.Chance.Fork());
        if (options.ForcesNewCluster)
            new ForceMarker(Data.Disk, options).Spend();
        Node = node;
        Gate = gate;
        Streams = streams;
        Cluster.Learn(node.Status);
        streams.Start(node, gate);
        _run.Archive?.Start(this);
        using (var view = node.OpenView())
            Reached = view.Current > Reached ? view.Current : Reached;
        TickLater(streams.Process, gate, claim);
    }

    private void TickLater(SimulatedProcess process, SimulatedGate gate, LeaderClaim claim) =>
        process.After(_run.Options.TickInterval, () =>
        {
            var node = Node!;
            node.Tick(process.Now);
            gate.OnTick(process.Now);
            Streams!.OnTick();
            claim.OnTick(node.Status);
            Cluster.Learn(node.Status);
            Cluster.LearnHistory(this, gate.History);
            _run.Archive?.OnTick(this);
            if (MustNotVote && node.Status.IsVoter)
                World.Fail($"{this} was meant to be a read replica");
            if (gate.ReasonToExit is { } reason)
                Exit(reason);
            else
                TickLater(process, gate, claim);
        });

    private void OnApplied(LogIndex index)
    {
        using var view = Node!.OpenView();
        if (view.Current > Reached)
            Reached = view.Current;
        if (index.Value % HashedEvery == 0)
            Cluster.States.OnApplied(Id, index, view);
        Cluster.States.OnDigest(Id, Node.Applied.Digest);
    }

    private void Exit(string reason)
    {
        if (Wrong is { } wrong)
        {
            CountRefusal(wrong, reason);
            Kill();
            return;
        }

        foreach (var member in Cluster.Remaining.Where(static member => member.IsUp))
            Cluster.Learn(member.Status!);
        if (Cluster.HasRemoved(this))
            World.Sometimes("a member exited after its own cluster removed it");
        else if (Cluster.HasMajority || _run.HasDirectoryFaults)
            World.Fail($"{this} exits, although its cluster has a majority and has not removed it: {reason}");
        else
            World.Sometimes("a member of a lost cluster exited");
        World.Note($"{this} exits: {reason}");
        HasExited = true;
        Kill();
    }

    private void CountRefusal(WrongDirectory wrong, string reason)
    {
        World.Note($"{this} is refused: {reason}");
        World.Sometimes($"a directory was refused{(wrong.Refusals > 0 ? " again" : "")}: {wrong.Kind}");
        wrong.Refusals++;
    }

    private void OnEnded(string why)
    {
        _waiting = null;
        _fenced = null;
        _run.OnCrash();
        World.Sometimes("a process ended: " + why.Split(':')[0]);
        World.Note($"{this} ended: {why}");
        if (Status is { } status)
            Cluster.Learn(status);
        Data.Disk.Faults = static (_, _) => DiskFault.None;
        Data.Stores.Crash();
        if (World.Chance.Below(100) < _run.Plan.PowerLossPercent)
        {
            World.Sometimes("fault: power lost");
            Data.Disk.LosePower((PowerLoss)World.Chance.Below(4));
        }
        else
        {
            Data.Disk.Kill();
        }

        World.After(World.Between(TimeSpan.FromMilliseconds(10), TimeSpan.FromSeconds(3)), Start);
    }
}
