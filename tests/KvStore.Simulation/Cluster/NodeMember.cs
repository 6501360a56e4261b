using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>A simulated member across restarts: its disk, its stores, and its running node, if any.</summary>
internal sealed class NodeMember : IReplies<Reply>
{
    private readonly NodeRun _run;
    private readonly SimulatedStoreProvider _stores;
    private readonly BootstrapPlan _plan;
    private bool _isRotten;
    private bool _isDiskFull;
    private long _storeCallsLeft = long.MaxValue;
    private TimeSpan? _absence;

    public NodeMember(NodeRun run, BootstrapPlan plan)
    {
        _run = run;
        _plan = plan;
        Id = plan.Self;
        Disk = new SimulatedDisk(run.World.Chance.Fork());
        Disk.CreateDirectory(run.Options.DataDirectory);
        Disk.SyncDirectory("/");
        _stores = new SimulatedStoreProvider(
            run.World.Chance.Fork(),
            new SimulatedStoreOptions { BeforeCall = BeforeStoreCall }
        );
    }

    public MemberId Id { get; }

    public SimulatedDisk Disk { get; }

    public SimulatedProcess? Process { get; private set; }

    public KvNode? Node { get; private set; }

    /// <summary>The latest revision a serializable read of this process has shown.</summary>
    public Revision Shown { get; set; }

    /// <summary>True if the member was removed from the cluster and is shut down permanently.</summary>
    public bool IsRetired { get; private set; }

    public int SnapshotsBegun { get; set; }

    public int SnapshotsInstalled { get; set; }

    public bool IsUp => Process is { IsAlive: true } && Node is not null;

    public void Start()
    {
        if (IsRetired || Process is { IsAlive: true })
            return;
        Node = null;
        var process = new SimulatedProcess(_run.World, Id, OnEnded)
        {
            LaneDelay = lane => _run.LaneDelay(Id, lane),
            LaneCapacity = _run.LaneCapacity,
        };
        Process = process;
        _run.World.Note($"member {Id} starts");
        process.Run(() =>
        {
            var node = KvNode.Start(
                PlatformOf(process),
                _run.Options with
                {
                    Priority = _run.Sites.PriorityOf(Id),
                },
                _plan
            );
            Node = node;
            Shown = Revision.Zero;
            using (var view = node.OpenView())
                _run.Events.OnPublished(view);
            _run.Network.Connect(process, new Inbox(node));
            _run.Archive?.Start(Id, node);
            TickLater(process, node);
        });
    }

    /// <summary>
    /// Kills the process. The member restarts after the given absence, by default within a few seconds.
    /// </summary>
    public void Kill(TimeSpan? absence = null)
    {
        if (Process is not { IsAlive: true } process)
            return;
        _absence = absence;
        process.End();
        OnEnded(process, "killed");
    }

    public void Retire()
    {
        IsRetired = true;
        Process?.End();
        _stores.Crash();
        Disk.Kill();
    }

    /// <summary>Makes the process crash at the nth call to its store from now.</summary>
    public void CrashInStore(int nth) => _storeCallsLeft = nth;

    public void Heal()
    {
        Disk.Faults = static (_, _) => DiskFault.None;
        Disk.CapacityBytes = long.MaxValue;
        _storeCallsLeft = long.MaxValue;
    }

    public void Complete(RequestId request, in Reply reply) => _run.OnReply(this, request, reply);

    public void Prolong(RequestId request)
    {
        // The node lifts a call's timeout only for physical compactions and hashes, and simulated clients request
        // neither.
    }

    public void OnApplied(LogIndex index)
    {
        if (Node is not { } node)
            return;
        using var view = node.OpenView();
        _run.States.OnApplied(Id, index, view);
        _run.States.OnDigest(Id, node.Applied.Digest);
        _run.Events.OnPublished(view);
        _run.OnApplied(this, index);
        _run.Archive?.OnApplied(Id, node, index);
    }

    private NodePlatform PlatformOf(SimulatedProcess process) =>
        new()
        {
            Files = Disk,
            Stores = _stores,
            Network = _run.Network.LinkOf(process),
            Lanes = new SimulatedLanes(process),
            Replies = this,
            Trace = new NodeTrace(this, _run),
            Changes = _run.Archive?.Observe(process, Disk),
            Now = () => process.Now,
            Seed = _run.World.Chance.NextUInt64(),
        };

    private void TickLater(SimulatedProcess process, KvNode node) => process.After(_run.Options.TickInterval, () =>
        {
            node.Tick(process.Now);
            TickLater(process, node);
        });

    private void BeforeStoreCall(StoreCall call)
    {
        if (--_storeCallsLeft == 0)
            throw new SimulatedCrashException();
    }

    private void OnEnded(SimulatedProcess process, string why)
    {
        _run.OnEnded(Id, why);
        if (!_isDiskFull || _run.IsHealed)
            Heal();
        _stores.Crash();
        if (_run.World.Chance.Below(100) < _run.Plan.PowerLossPercent)
        {
            _run.World.Sometimes("fault: power lost");
            Disk.LosePower((PowerLoss)_run.World.Chance.Below(4));
        }
        else
        {
            Disk.Kill();
        }

        if (_isRotten && Node is null)
            RepairBitRot();
        if (!_run.IsHealed && _run.World.Chance.Below(100) < _run.Faults.BitRotPercent)
            RotBit();
        _run.World.After(_absence ?? _run.World.Between(TimeSpan.FromMilliseconds(10), TimeSpan.FromSeconds(5)), Start);
        _absence = null;
    }

    /// <summary>Leaves only a little free space on the disk for a while.</summary>
    public void FillDisk(TimeSpan until)
    {
        _run.World.Sometimes("fault: disk full");
        _isDiskFull = true;
        Disk.CapacityBytes = Disk.UsedBytes + _run.World.Chance.Below(20_000);
        _run.World.After(until, () =>
        {
            _isDiskFull = false;
            Disk.CapacityBytes = long.MaxValue;
        });
    }

    /// <summary>
    /// Flips one bit in a sealed WAL segment. The log must either refuse to open or not need that bit. If the log
    /// refuses, the bit is repaired, as an operator would do from a backup, so that the majority is not lost
    /// permanently. The last segment is spared, because damage in its last record looks like a torn write.
    /// </summary>
    private void RotBit()
    {
        var segments = Disk.List(_run.Options.WalDirectory)
            .Where(static name => name.EndsWith(".wal", StringComparison.Ordinal))
            .ToList();
        if (segments.Count < 2)
            return;
        var path = _run.Options.WalDirectory + "/" + segments[_run.World.Chance.Below(segments.Count - 1)];
        var length = Disk.ReadAll(path).Length;
        if (length == 0)
            return;
        _isRotten = true;
        var offset = _run.World.Chance.Below(length);
        Disk.Rot(path, offset, _run.World.Chance.Below(8));
        _run.World.Sometimes("fault: bit rot");
        _run.World.Note($"member {Id}: bit rot in {path} at {offset}");
    }

    private void RepairBitRot()
    {
        _run.World.Sometimes("bit rot was refused");
        Disk.MendRot();
        _isRotten = false;
    }

    private sealed class Inbox(KvNode node) : IPeerInbox
    {
        public bool TryReceive(MemberId from, PeerChannel channel, ReadOnlyMemory<byte> frame) =>
            node.TryReceive(from, channel, frame);

        public void OnUnreachable(MemberId member) => node.OnUnreachable(member);
    }
}
