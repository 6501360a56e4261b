using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// A member's data directory on a machine, and the processes that run on it. Like a supervisor, this class restarts a
/// process that has crashed, or has exited because it was given a wrong directory. A member that exits on its correct
/// directory stays down.
/// </summary>
internal sealed class InstalledMember : IServerHost
{
    /// <summary>Hashing the state after each entry would take most of the run's processor time.</summary>
    private const ulong HashedEvery = 8;

    private readonly ProcedureRun _run;
    private readonly BootstrapPlan _plan;
    private SimulatedServer? _server;

    /// <summary>The last server that has taken part. It may have ended.</summary>
    private SimulatedServer? _lastUp;
    private LeaderClaim? _claim;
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

    public KvNode? Node => _lastUp?.Node;

    public PeerStreams? Streams => _lastUp?.Streams;

    public SimulatedGate? Gate => _lastUp?.Gate;

    /// <summary>The status of the running process, or the last one of an earlier process.</summary>
    public NodeStatus? Status => Node?.Status;

    /// <summary>The highest revision that any of this member's processes has applied.</summary>
    public Revision Reached { get; private set; }

    public bool IsInstalled => Machine.Member == this;

    public bool IsUp => _server is { IsUp: true };

    /// <summary>That no member has a higher term stands in for the confirmation by a majority.</summary>
    public bool IsConfirmedLeader => !Cluster.Remaining.Any(other => other.Status?.Term > Status!.Term);

    public bool HasExited { get; private set; }

    public string Role =>
        Status switch
        {
            { IsReadReplica: true } => "replica",
            { IsVoter: true } => "voter",
            _ => "learner",
        };

    private SimulatedWorld World => _run.World;

    private InitialState State =>
        (_run.Directories?.IsAuto, IsFounder) switch
        {
            (true, _) => InitialState.Auto,
            (_, true) => InitialState.New,
            _ => InitialState.Existing,
        };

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

    public IChangeObserver? ObserveChanges() => _run.Archive?.Observe(this, Process!);

    public void OnEmptyDecision(StartDecision decision, IReadOnlyList<AskedPeer> peers)
    {
        World.Sometimes($"state {State}: {decision.GetType().Name}");
        switch (decision)
        {
            case StartDecision.Start { Plan: var plan } when plan.Self != Id || plan.Cluster != _plan.Cluster:
                World.Fail($"{this} starts as member {plan.Self} of cluster {plan.Cluster}");
                return;
            case StartDecision.Start or StartDecision.Refuse:
                return;
            case StartDecision.Replace when Wrong is not null && _run.Directories!.TryAddAgain(this):
                return;
            // The operator keeps --initial-cluster of a joining member equal to the member list, by a restart.
            case StartDecision.Wait when !IsFounder:
                Kill();
                return;
            case StartDecision.Wait wait:
                World.Note($"{this} waits: {wait.Reason}");
                break;
        }

        if (decision.Fence is { } fence && Wrong is { } wrong)
            CountRefusal(wrong, fence.Reason);
    }

    public void OnFencedDecision(StartDecision decision, IReadOnlyList<AskedPeer> peers)
    {
        switch (decision)
        {
            // A copy is mounted only for seconds. Most of its waits are cut short, so that it restarts many times.
            case StartDecision.Wait wait when Wrong?.Kind == WrongKind.RolledBack && World.Chance.Chance(3, 4):
                OnExit(wait.Reason);
                break;
            case StartDecision.Wait wait:
                World.Note($"{this} waits: {wait.Reason}");
                break;
            case StartDecision.Start when Wrong is { Kind: WrongKind.RolledBack or WrongKind.Wiped }:
                _run.Directories!.CheckFallenFence(this);
                // The member's own directory returns later, and would lack what this directory acknowledges.
                Kill();
                break;
            case StartDecision.Start:
                World.Sometimes($"a fence fell: {Wrong?.Kind}");
                break;
        }
    }

    public void OnTakingPart()
    {
        if (Wrong is { MayRun: false, Kind: not WrongKind.Reverted })
            World.Fail($"{this} takes part with a directory that is {Wrong.Kind}, after {Wrong.Refusals} refusals");
        _lastUp = _server;
        _claim = new LeaderClaim(World, this, _run.Options);
        Cluster.Learn(Status!);
        _run.Archive?.Start(this);
        using var view = Node!.OpenView();
        Reached = view.Current > Reached ? view.Current : Reached;
    }

    public void OnHandshake(SimulatedServer sender, PeerRefusal answer)
    {
        var isForeign = ((InstalledMember)sender.Host).Cluster != Cluster;
        if (answer == PeerRefusal.None)
        {
            if (isForeign)
                World.Fail($"{this} has admitted {sender.Host}");
            return;
        }

        World.Note($"{Machine.Name} refuses {sender.Machine.Name}: {answer}");
        World.Sometimes(
            isForeign
                ? $"a member of another cluster was refused: {answer}"
                : "a member of the same cluster was refused"
        );
    }

    public void OnFrameOfLeader(MemberId sender) => _claim!.OnFrameOfLeader(sender);

    public void OnTick()
    {
        var status = Status!;
        _claim!.OnTick(status);
        Cluster.Learn(status);
        Cluster.LearnHistory(this, Gate!.History);
        _run.Archive?.OnTick(this);
        if (MustNotVote && status.IsVoter)
            World.Fail($"{this} was meant to be a read replica");
    }

    public void OnExit(string reason)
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

    private void StartIn(SimulatedProcess process)
    {
        var isForced = HasForceFlag && !new ForceMarker(Data.Disk, _run.Options).IsSpent;
        _server = new SimulatedServer
        {
            Host = this,
            Datacenter = _run.Datacenter,
            Machine = Machine,
            Process = process,
            Data = Data,
            Options = _run.Options with { Name = Machine.Name, ForcesNewCluster = isForced },
        };
        var flags = new InitialFlags(State, IsFounder ? _plan : ListedCluster());
        _server.Start(flags, _run.HasDirectoryFaults ? null : _plan);
    }

    /// <summary>The --initial-cluster of an added member: the current member list.</summary>
    private BootstrapPlan ListedCluster()
    {
        var machines = _run.Machines.Where(machine =>
            machine == Machine || Cluster.Listed.Any(other => machine.IsAt(other.PeerUrls))
        );
        return NewClusters.PlanOf([.. machines], replicas: [], ProcedureRun.FirstToken, Machine);
    }

    private void OnApplied(LogIndex index)
    {
        using var view = Node!.OpenView();
        if (view.Current > Reached)
            Reached = view.Current;
        if (index.Value % HashedEvery == 0)
            Cluster.States.OnApplied(Id, index, view);
        Cluster.States.OnDigest(Id, Node.Applied.Digest);
    }

    private void CountRefusal(WrongDirectory wrong, string reason)
    {
        World.Note($"{this} is refused: {reason}");
        World.Sometimes($"a directory was refused{(wrong.Refusals > 0 ? " again" : "")}: {wrong.Kind}");
        wrong.Refusals++;
    }

    private void OnEnded(string why)
    {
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
