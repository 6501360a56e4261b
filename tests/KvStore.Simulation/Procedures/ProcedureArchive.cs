using KvStore.Archive;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The backup archive of a <see cref="ProcedureRun"/>. All clusters write to one faulty object store, which is often
/// unavailable during recoveries and restores. <see cref="HeldChanges"/> checks the archive's final content.
/// </summary>
internal sealed class ProcedureArchive
{
    private readonly ProcedureRun _run;
    private readonly MemoryArchiveStore _store = new();
    private readonly ArchiveOptions _options;
    private readonly ArchiveKeys _keys;
    private readonly int _faultPercent;
    private readonly ArchivePeers _peers;
    private readonly HeldChanges _held;
    private readonly Dictionary<InstalledMember, (SimulatedArchiver Archiver, FaultyArchiveStore Store)> _members = [];
    private bool _isDown;

    public ProcedureArchive(ProcedureRun run)
    {
        _run = run;
        var chance = run.World.Chance;
        _faultPercent = chance.Chance(1, 2) ? chance.Below(30) : 0;
        _keys = chance.Chance(1, 2) ? ArchiveKeys.None : ArchiveKeys.Parse(new string('7', 64));
        _options = new ArchiveOptions
        {
            RingBytes = 1 << (int)chance.Between(12, 15),
            // In a fifth of the runs, the members' upload queues are so small that an outage of the object store fills
            // them.
            QueueDiskBytesMax = chance.Chance(1, 5) ? 1 << 10 : 1 << 20,
            LogSegmentBytes = run.Options.Wal.SegmentBytes,
            Retention = TimeSpan.Zero,
            PollInterval = TimeSpan.FromMilliseconds(150),
            CheckInterval = TimeSpan.FromSeconds(1),
            // How long a member asks its peers for missing changes before it leaves a gap in the archive. This outlasts
            // the faults, so a member never gives up on a peer that still exists.
            GapTimeout = 2 * ProcedureRun.FaultTime,
            FullStoreBackoffMax = TimeSpan.FromSeconds(2),
            UpkeepInterval = TimeSpan.FromSeconds(chance.Between(4, 20)),
            UpkeepRetryInterval = TimeSpan.FromSeconds(1),
            BaseTimeout = TimeSpan.FromSeconds(5),
            IsInDirectory = chance.Chance(1, 2),
        };
        _peers = new ArchivePeers(run.World, (from, to) => !run.Network.IsCut(from, to)) { Find = FindPeer };
        _held = new HeldChanges(run, _options, history => new ArchiveReader(_store, history, _keys));
    }

    public DateTime Now => SimulatedArchiver.Epoch + new TimeSpan(World.Now.Ticks);

    private SimulatedWorld World => _run.World;

    public void BeginFaults()
    {
        SetFaults();
        if (World.Chance.Chance(2, 3))
            World.After(World.Between(TimeSpan.Zero, ProcedureRun.FaultTime / 2), BeginOutage);
        _run.Repeat(ProcedureRun.FaultTime, HangOne);
    }

    public void Heal()
    {
        _isDown = false;
        _store.CapacityBytes = long.MaxValue;
        SetFaults();
        // Let the members resume their uploads at different times, so that a member that lacks changes sometimes
        // reaches the object store first.
        foreach (var (archiver, _) in _members.Values)
            archiver.HangsUntil = World.Now + TimeSpan.FromSeconds(World.Chance.Chance(2, 3) ? 3 : 0);
    }

    public SimulatedArchiver Observe(InstalledMember member, SimulatedProcess process)
    {
        var queue = QueueDirectory.Of(member.Data.Disk, _run.Options);
        var archiver = new SimulatedArchiver(process, _options, queue, _held.JudgeOf(member), history: 0)
        {
            Peers = _peers,
            OnNeedlessLoss = World.Fail,
            OnGap = end => _held.OnGap(member, end),
        };
        _members[member] = (archiver, new FaultyArchiveStore(World, _store));
        SetFaults();
        return archiver;
    }

    public void Start(InstalledMember member) =>
        _members[member].Archiver.Start(member.Node!, _members[member].Store, () => _keys);

    public void OnTick(InstalledMember member)
    {
        var history = member.Gate!.History;
        _members[member].Archiver.ClusterHistory = history;
        if (history != 0)
            _held.OnTickWithHistory(member);
    }

    /// <inheritdoc cref="HeldChanges.OnReplaced"/>
    public void OnReplaced(InstalledMember old, InstalledMember heir, bool continuesData) =>
        _held.OnReplaced(old, heir, continuesData);

    /// <summary>The latest state that the archive offers for a cluster now; null if it offers none.</summary>
    public ArchivedState? LatestStateOf(TrueCluster cluster)
    {
        var store = _store.Copy();
        var history = cluster.History;
        Revision Fill(IOrderedStore target, long bump)
        {
            using var reader = new ArchiveReader(store, history, _keys);
            return ArchiveRestore.Run(
                ArchiveReplay.To(reader, ArchiveMoment.Latest),
                target,
                _ => bump,
                static () => { }
            );
        }

        return _held.LatestOffered(cluster) is { } end ? new ArchivedState(end.Revision, Fill) : null;
    }

    /// <summary>Checks the final archive. Call this when all clusters with a majority have converged.</summary>
    public void JudgeEnd() => _held.JudgeEnd();

    private SimulatedArchiver? FindPeer(SimulatedArchiver asker, MemberId asked)
    {
        var machine = _run.Machines.First(machine => machine.Address == asker.Process.Member);
        var server = machine.Member?.Streams?.ServerAt(asked);
        return server?.Host is InstalledMember peer ? _members[peer].Archiver : null;
    }

    private void BeginOutage()
    {
        _isDown = World.Chance.Chance(1, 2);
        World.Sometimes(_isDown ? "fault: archive's store is down" : "fault: archive's store is full");
        if (!_isDown)
            _store.CapacityBytes = _store.UsedBytes;
        SetFaults();
        if (World.Chance.Chance(1, 3))
            World.After(World.Between(TimeSpan.Zero, ProcedureRun.FaultTime), Heal);
    }

    private void HangOne()
    {
        if (_run.AnyMember() is not { IsUp: true } member)
            return;
        World.Sometimes("fault: archive's threads hang");
        _members[member].Archiver.HangsUntil = World.Now + World.Between(TimeSpan.Zero, ProcedureRun.FaultTime);
    }

    private void SetFaults()
    {
        foreach (var (_, store) in _members.Values)
        {
            store.IsDown = _isDown;
            store.FaultPercent = _run.HasFaults ? _faultPercent : 0;
        }
    }
}

/// <summary>A state in the archive. <paramref name="Fill"/> restores it into a store, with a revision bump.</summary>
internal sealed record ArchivedState(Revision Revision, Func<IOrderedStore, long, Revision> Fill);
