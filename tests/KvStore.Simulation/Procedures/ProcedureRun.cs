using KvStore.Archive;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// One short run in which an operator recovers, restores and replaces members while the usual faults happen. Then all
/// links heal and all remaining members start, so that clusters that descend from the same data contact each other.
/// Each cluster that still has a majority must serve, with every acknowledged write in it.
/// </summary>
public sealed class ProcedureRun
{
    /// <summary>The --initial-cluster-token of the run's first cluster.</summary>
    internal const string FirstToken = "first";

    internal static readonly TimeSpan FaultTime = TimeSpan.FromSeconds(10);

    /// <summary>Within this time, a cluster without faults has elected a leader and added its other members.</summary>
    private static readonly TimeSpan _setUpTime = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan _lateFrameMax = TimeSpan.FromSeconds(2);

    /// <summary>Within this time after the links heal, each member has dialled or probed each of its peers.</summary>
    private static readonly TimeSpan _meetingTime = TimeSpan.FromSeconds(5);

    /// <summary>
    /// A read replica whose cluster has lost its majority may still serve for seven election timeouts after the links
    /// heal: two until its leader steps down, two until it forgets that leader, and three while an election could still
    /// succeed. This is the part of that time which exceeds <see cref="_meetingTime"/>.
    /// </summary>
    private static readonly TimeSpan _stragglerGrace = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan _livenessLimit = TimeSpan.FromSeconds(90);

    /// <summary>
    /// How often the end of a run polls for conditions such as convergence. To evaluate them after each event would
    /// take most of the run's processor time.
    /// </summary>
    private static readonly TimeSpan _lookInterval = TimeSpan.FromMilliseconds(100);

    private readonly List<TrueCluster> _clusters = [];
    private readonly Dictionary<RequestId, Action<Reply>> _calls = [];
    private readonly NodeFaults _faults;
    private readonly Operator _operator;
    private readonly UniqueWrites _writes;
    private int _crashes;

    private ProcedureRun(ulong seed, TextWriter? lines, bool hasArchive, bool hasDirectoryFaults)
    {
        World = new SimulatedWorld(seed, lines);
        Plan = FaultPlan.Of(World.Chance);
        _faults = NodeFaults.Of(World.Chance);
        Options = DrawOptions(World.Chance);
        Network = new SimulatedNetwork(World);
        Machines = [.. Enumerable.Range(1, Machine.Count).Select(static number => new Machine(number))];
        Datacenter = new Datacenter(Network, Machines, CanTalk);
        _operator = new Operator(this);
        _writes = new UniqueWrites(this);
        Directories = hasDirectoryFaults ? new DirectoryFaults(this, _operator.Additions) : null;
        Archive = hasArchive ? new ProcedureArchive(this) : null;
        World.Note($"plan {Plan} {_faults}");
    }

    internal SimulatedWorld World { get; }

    internal FaultPlan Plan { get; }

    internal NodeOptions Options { get; }

    /// <summary>The network between the machines, which it knows by <see cref="Machine.Address"/>.</summary>
    internal SimulatedNetwork Network { get; }

    internal IReadOnlyList<Machine> Machines { get; }

    internal Datacenter Datacenter { get; }

    /// <summary>Null unless the members have an archive.</summary>
    internal ProcedureArchive? Archive { get; }

    /// <summary>True while faults are injected: after the cluster's setup, and before everything heals.</summary>
    internal bool HasFaults { get; private set; }

    internal DirectoryFaults? Directories { get; }

    internal bool HasDirectoryFaults => Directories is not null;

    internal bool IsHealed { get; private set; }

    internal IReadOnlyList<TrueCluster> Clusters => _clusters;

    /// <summary>The members whose data directories still exist.</summary>
    internal IEnumerable<InstalledMember> Members => _clusters.SelectMany(static cluster => cluster.Remaining);

    public static RunResult Run(ulong seed, TextWriter? lines = null) =>
        new ProcedureRun(seed, lines, hasArchive: false, hasDirectoryFaults: false).RunAll();

    public static RunResult RunWithArchive(ulong seed, TextWriter? lines = null) =>
        new ProcedureRun(seed, lines, hasArchive: true, hasDirectoryFaults: false).RunAll();

    /// <summary>
    /// Runs a seed in which members are started on wrong data directories, such as wiped or swapped ones. No cluster is
    /// recovered or restored.
    /// </summary>
    public static RunResult RunWithWrongDirectories(ulong seed, TextWriter? lines = null) =>
        new ProcedureRun(seed, lines, hasArchive: false, hasDirectoryFaults: true).RunAll();

    internal bool CanTalk(Machine one, Machine other) =>
        !Network.IsCut(one.Address, other.Address)
        && !Network.IsCut(other.Address, one.Address)
        && DirectoryFaults.MayMeet(one.Member, other.Member)
        && DirectoryFaults.MayMeet(other.Member, one.Member);

    internal TrueCluster AddCluster(string origin, IEnumerable<AcknowledgedWrite> inherited)
    {
        var cluster = new TrueCluster(World, $"cluster {_clusters.Count + 1} ({origin})", inherited);
        _clusters.Add(cluster);
        return cluster;
    }

    /// <summary>Returns a random member, or null if no member is left.</summary>
    internal InstalledMember? AnyMember() => AnyOf([.. Members]);

    internal T? AnyOf<T>(List<T> items)
        where T : class => items.Count == 0 ? null : items[World.Chance.Below(items.Count)];

    /// <summary>Returns a new request ID. The first reply with that ID goes to <paramref name="onReply"/>.</summary>
    internal RequestId Expect(Action<Reply> onReply)
    {
        var request = new RequestId(World.Chance.NextUInt64() | 1);
        _calls[request] = onReply;
        return request;
    }

    internal void OnReply(RequestId request, in Reply reply)
    {
        if (_calls.Remove(request, out var onReply))
            onReply(reply);
    }

    internal void OnCrash() => _crashes++;

    internal TimeSpan LaneDelay(string lane)
    {
        var longest = lane == "log" ? FaultPlan.UsualSync : TimeSpan.FromMicroseconds(200);
        if (HasFaults && lane == "log")
            longest += Plan.SlowSync;
        else if (HasFaults && lane == _faults.SlowLane)
            longest = _faults.SlowLaneDelay;
        return World.Between(TimeSpan.FromMicroseconds(1), longest);
    }

    /// <summary>Runs until the condition holds. The run fails if that takes too long.</summary>
    internal void Must(Func<bool> condition, Func<string> otherwise, TimeSpan lookInterval)
    {
        var end = World.Now + _livenessLimit;
        while (World.Failure is null && !condition())
        {
            if (World.Now > end)
                World.Fail(
                    $"{otherwise()}: {string.Join("; ", _clusters.Select(static cluster => cluster.Describe()))}"
                );
            World.RunUntil(World.Now + lookInterval);
        }
    }

    internal void Must(Func<bool> condition, string otherwise) => Must(condition, () => otherwise, _lookInterval);

    internal void MustServe(TrueCluster cluster)
    {
        var since = World.Now;
        Must(() => cluster.LastServed > since, $"{cluster.Name} does not serve");
    }

    /// <summary>Does something at random times, until everything heals. A null interval means never.</summary>
    internal void Repeat(TimeSpan? meanInterval, Action act)
    {
        if (meanInterval is not { } mean)
            return;
        World.After(World.Between(mean / 10, mean * 2), () =>
        {
            if (IsHealed)
                return;
            act();
            Repeat(mean, act);
        });
    }

    private RunResult RunAll()
    {
        Directories?.Strangers.Found();
        _operator.Found();
        _writes.Begin();
        // Usually give the cluster time to form. In the other runs, faults and operator actions begin before the first
        // election.
        if (World.Chance.Chance(7, 8))
            World.RunUntil(World.Now + _setUpTime);
        BeginFaults();
        if (Directories is null)
            _operator.Schedule(FaultTime);
        else
            Directories.Begin();
        World.RunUntil(World.Now + (HasDirectoryFaults ? DirectoryFaults.FaultTime : FaultTime));
        Heal();
        try
        {
            Judge();
        }
        catch (ArchiveException fault)
        {
            World.Fail($"the archive cannot be read: {fault.Message}");
        }

        if (HasDirectoryFaults && World.Failure is null)
            EndWithCopies();

        return new RunResult(
            World.Seed,
            World.Failure,
            World.Transcript.Hash,
            World.Transcript.Events,
            _clusters.Sum(static cluster => cluster.States.Terms),
            _clusters.Sum(static cluster => (int)cluster.Applied.Value),
            _writes.Asked,
            _writes.Answered,
            _crashes,
            World.Reached
        );
    }

    private void EndWithCopies()
    {
        _writes.Resume();
        if (World.Chance.Chance(1, 4))
            new OvertakingCopies(this, _clusters[^1]).Run();
        else if (World.Chance.Chance(1, 3))
            new RevertedMachines(this, _clusters[^1], _operator.Additions).Run(_writes.Stop);
    }

    private void BeginFaults()
    {
        HasFaults = true;
        Network.Faults = Plan.Network with { DuplicatesLogFrames = false, LateMax = _lateFrameMax };
        Repeat(Plan.CrashEvery, () => AnyMember()?.Kill());
        Repeat(Plan.DiskFaultEvery, BreakADisk);
        Repeat(Plan.CutEvery, CutSome);
        Repeat(Plan.PauseEvery, PauseOne);
        Repeat(_faults.HangEvery, HangOne);
        Repeat(Plan.TransferEvery, TransferLeadership);
        Archive?.BeginFaults();
    }

    private void BreakADisk()
    {
        World.Sometimes("fault: broken call of a disk");
        AnyMember()?.Data.Disk.FaultSoon(World.Chance);
    }

    private void CutSome()
    {
        if (Members.Any())
            Network.CutSome(Members.Select(static member => member.Machine.Address), World.Chance);
    }

    private void PauseOne()
    {
        World.Sometimes("fault: process paused");
        AnyMember()?.Process?.Pause(World.Between(TimeSpan.Zero, TimeSpan.FromSeconds(4)));
    }

    private void HangOne()
    {
        // The consensus thread never hangs here, because it publishes the member's status, which the checks rely on.
        if (AnyMember()?.Process is { } process && Hang.Any(World.Chance) is { Lanes: [not "consensus", ..] } hang)
            hang.Begin(process, World.Between(TimeSpan.FromSeconds(1), FaultTime));
    }

    private void TransferLeadership()
    {
        if (AnyMember() is { } member && AnyOf([.. member.Cluster.Remaining]) is { } target)
            member.Ask(new NodeRequest.TransferLeadership(target.Id), static _ => { });
    }

    private void Heal()
    {
        World.Note("everything heals");
        HasFaults = false;
        IsHealed = true;
        Network.Faults = NetworkFaults.None;
        Network.Heal();
        Archive?.Heal();
        Directories?.Mend();
        foreach (var member in Members.ToList())
            member.Heal();
    }

    private void Judge()
    {
        Must(() => Members.All(static member => member.IsUp || member.HasExited), "not every member starts again");
        do
        {
            Must(() => _operator.IsDone, "a procedure does not end");
            MustInWorkingClusters(HasHistoryOrRemovesLostMember, "a cluster with a majority gets no history ID");
            World.RunUntil(World.Now + _meetingTime);
        } while (World.Failure is null && !_operator.IsDone);

        var met = World.Now;
        MustInWorkingClusters(
            cluster => cluster.LastServed >= met && cluster.Writes[^1].Revision >= cluster.HighestBranch,
            "a cluster with a majority does not serve"
        );
        _writes.Stop();
        MustInWorkingClusters(static cluster => cluster.HasConverged, "a cluster with a majority does not converge");
        if (Members.Any(static member => member.IsUp && !member.Cluster.HasMajority && member.Gate!.Serves))
            World.RunUntil(met + _stragglerGrace);
        if (World.Failure is not null)
            return;
        foreach (var cluster in _clusters)
            cluster.JudgeEnd(hasRivals: Members.Any(member => member.Cluster != cluster));
        if (World.Failure is null)
            Archive?.JudgeEnd();
    }

    /// <summary>
    /// True if the cluster has chosen its history ID, the random ID of its incarnation. A lost member can block that
    /// choice, so this asks the leader to remove such a member, as the archive's status advises an operator to do.
    /// </summary>
    private bool HasHistoryOrRemovesLostMember(TrueCluster cluster)
    {
        if (cluster is { AwaitedForHistory: { } lost, Leader: { } leader })
        {
            World.Sometimes("procedure: a lost member is removed for a history ID");
            var removal = new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = lost.Id };
            leader.Ask(removal, reply => World.Note($"Remove {lost.Id} answered: {reply.Error}"));
        }

        return cluster.History != 0;
    }

    private void MustInWorkingClusters(Func<TrueCluster, bool> condition, string otherwise) =>
        Must(() => _clusters.TrueForAll(cluster => !cluster.HasMajority || condition(cluster)), otherwise);

    private static NodeOptions DrawOptions(Prng chance) =>
        new()
        {
            DataDirectory = "/data",
            Wal = new Wal.WalOptions { SegmentBytes = 4096L << chance.Below(3), BufferBytesMax = 4096 },
            // In half of the runs the log is so short that a new member gets a snapshot.
            CatchUpEntries = chance.Chance(1, 2) ? (ulong)chance.Between(2, 10) : null,
            CatchUpBytes = 1L << (int)chance.Between(9, 14),
            CompactLogEvery = (ulong)chance.Between(2, 20),
            FlushInterval = TimeSpan.FromMilliseconds(chance.Between(500, 5000)),
            SnapshotChunkBytes = 1 << (int)chance.Between(10, 14),
            SnapshotChunkBytesMax = 1 << 15,
            LearnersMax = Machine.Count,
            PreVote = chance.Chance(3, 4),
        };
}
