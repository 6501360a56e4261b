using KvStore.Node;
using KvStore.Protocol.Starts;

namespace KvStore.Simulation;

/// <summary>
/// One process of kvstore on a machine. <see cref="SimulatedStart"/> takes it to the point at which it takes part, and
/// this class then runs its node, gate and transport.
/// </summary>
internal sealed class SimulatedServer
{
    private SimulatedStart? _start;

    public required IServerHost Host { get; init; }

    public required Datacenter Datacenter { get; init; }

    public required Machine Machine { get; init; }

    public required SimulatedProcess Process { get; init; }

    public required DataDirectory Data { get; init; }

    public required NodeOptions Options { get; init; }

    // The next three properties are null until the server takes part.
    public KvNode? Node { get; private set; }

    public SimulatedGate? Gate { get; private set; }

    public PeerStreams? Streams { get; private set; }

    public bool IsUp => Process.IsAlive && Node is not null;

    /// <param name="flags">How a process without a log starts, and which peers a fenced process asks.</param>
    /// <param name="plan">If not null, a process without a log starts with this plan, and asks no peer.</param>
    public void Start(InitialFlags flags, BootstrapPlan? plan)
    {
        Machine.Server = this;
        _start = new SimulatedStart(this, flags);
        Process.Run(() => _start.Run(plan));
    }

    /// <summary>Returns the answer to a peer's survey, or null if the server does not answer.</summary>
    public MemberReport? Report()
    {
        if (!IsUp)
            return Process.IsAlive ? _start!.Report : null;
        var status = Node!.Status;
        var report = Gate!.Report();
        report.Leads = status.IsLeader && Host.IsConfirmedLeader;
        var active = status.Peers.Where(static peer => peer.RecentlyActive).Select(static peer => peer.Member.Value);
        if (report.Leads)
            report.Active.AddRange(active.Append(status.Self.Value));
        return report;
    }

    public void TakePart(KvNode node, PeerStreams streams)
    {
        var gate = new SimulatedGate(Data.Disk, Options, node, Process.World.Chance.Fork());
        if (Options.ForcesNewCluster)
            new ForceMarker(Data.Disk, Options).Spend();
        Node = node;
        Gate = gate;
        Streams = streams;
        streams.Start(node, gate);
        Host.OnTakingPart();
        Process.After(Options.TickInterval, Tick);
    }

    private void Tick()
    {
        Node!.Tick(Process.Now);
        Gate!.OnTick(Process.Now);
        Streams!.OnTick();
        Host.OnTick();
        if (Gate.Fence is { } fence)
            Host.OnExit(new FencedException(fence, Options.DataDirectory).Message);
        else if (Gate.TryLeave())
            Host.OnExit($"it was removed; {Remedies.AfterRemoval}");
        else
            Process.After(Options.TickInterval, Tick);
    }
}

/// <summary>The flag --initial-cluster-state, and the cluster that --initial-cluster describes.</summary>
internal sealed record InitialFlags(InitialState State, BootstrapPlan Cluster);
