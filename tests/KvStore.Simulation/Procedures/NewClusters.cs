using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// The operator's procedures that begin a new cluster from an old one's data: <c>member recover</c>,
/// --force-new-cluster, and the restore of a snapshot or of the archive. Each calls the same production code as kvctl
/// and the server do.
/// </summary>
internal sealed class NewClusters(ProcedureRun run, MemberAdditions additions)
{
    private const string SnapshotPath = "/snapshot.db";

    private static readonly TimeSpan _restoreSpreadMax = TimeSpan.FromSeconds(2);

    private readonly Dictionary<TrueCluster, byte[]> _snapshots = [];
    private int _waitingSteps;
    private int _bumps;

    public bool IsDone => _waitingSteps == 0;

    private SimulatedWorld World => run.World;

    public static BootstrapPlan PlanOf(List<Machine> voters, List<Machine> replicas, string token, Machine self) =>
        BootstrapPlan.Found(
            [.. voters.Concat(replicas).Select(static machine => (machine.Name, machine.PeerUrls))],
            token,
            self.Name,
            replicas.Select(static machine => machine.Name).ToHashSet()
        );

    /// <summary>Saves a snapshot from any member, as <c>snapshot save</c> does.</summary>
    public void SaveSnapshot()
    {
        if (run.AnyMember() is not { IsUp: true, Node: { } node } member)
            return;
        var copy = new StoreCopy();
        member.Ask(new NodeRequest.CopyStore(copy), _ =>
        {
            if (copy.Store is { } store && SnapshotImage.Of(store, static () => true) is { } image)
                _snapshots[member.Cluster] = [.. image.Pieces(4096).SelectMany(static piece => piece.ToArray())];
            node.TryAsk(RequestId.None, new NodeRequest.GiveBackCopy(copy));
        });
    }

    /// <summary>
    /// After the delay, begins a new cluster on the member's machine, by a random choice of recovery, restore or
    /// --force-new-cluster.
    /// </summary>
    public void BeginAfter(TimeSpan delay, InstalledMember member) => After(delay, () =>
        {
            if (!member.IsInstalled)
                return;
            var procedure = World.Chance.Below(8);
            if (procedure == 0)
                Force(member);
            else if (procedure is 1 or 2 && run.Archive?.LatestStateOf(member.Cluster) is { } state)
                RestoreArchive(member, state);
            else if (procedure is 1 or 2 or 3 && _snapshots.TryGetValue(member.Cluster, out var snapshot))
                RestoreSnapshot(member, snapshot);
            else
                Recover(member);
        });

    private void After(TimeSpan delay, Action step)
    {
        _waitingSteps++;
        World.After(delay, () =>
        {
            _waitingSteps--;
            try
            {
                step();
            }
            catch (Exception defect)
            {
                World.Fail($"a procedure failed: {defect}");
            }
        });
    }

    private void Recover(InstalledMember member)
    {
        var replacement = new DataReplacement(run, member.Machine);
        var changes = replacement.WaitingChanges.ObserveReplay(replacement.Scratch, () => run.Archive!.Now);
        using var data = TryOpenCopy(member, changes);
        if (data is null)
            return;
        World.Sometimes($"procedure: a {member.Role} is recovered");
        var revision = new Revision(data.Revision.Value + NextBump());
        var directory = replacement.Finish(data.Plan, store =>
        {
            data.Fill(store, revision, static () => { });
            replacement.WaitingChanges.MarkAsContinued(store, data);
            return revision;
        });
        var cluster = run.AddCluster($"recovered on {member.Machine.Name}", member.Cluster.WritesUpTo(member.Reached));
        GoOnAlone(member, data.Revision, new InstalledMember(run, cluster, member.Machine, directory, data.Plan));
    }

    private void Force(InstalledMember member)
    {
        member.SwitchOff();
        using var data = TryOpenCopy(member, changes: null);
        if (data is null)
            return;
        // --force-new-cluster has no effect on a single-member cluster, and acts only once on a directory.
        if (data.Members.Count == 1 || new ForceMarker(member.Data.Disk, run.Options).IsSpent)
        {
            member.SwitchOn();
            return;
        }

        World.Sometimes("procedure: a new cluster is forced");
        var cluster = run.AddCluster($"forced on {member.Machine.Name}", member.Cluster.WritesUpTo(member.Reached));
        GoOnAlone(
            member,
            data.Revision,
            new InstalledMember(run, cluster, member.Machine, member.Data, data.Plan) { HasForceFlag = true }
        );
    }

    private void GoOnAlone(InstalledMember old, Revision branch, InstalledMember heir)
    {
        old.Cluster.AddSuccessor(heir, branch);
        run.Archive?.OnReplaced(old, heir, continuesData: true);
        heir.Start();
        Grow(heir.Cluster, [heir.Machine]);
    }

    /// <summary>
    /// Opens a copy of a stopped member's data. If the data cannot begin a cluster, starts the member again and
    /// returns null.
    /// </summary>
    private RecoveredData? TryOpenCopy(InstalledMember member, IChangeObserver? changes)
    {
        member.Data.Disk.Faults = static (_, _) => DiskFault.None;
        var (disk, stores) = member.Data.Copy();
        try
        {
            if (MemberData.HasLog(disk, run.Options))
                return RecoveredData.Open(disk, stores, run.Options, changes);
        }
        catch (StorageException refusal) when (refusal.Message.Contains("or never joined", StringComparison.Ordinal))
        {
            World.Sometimes("a recovery refused a member that is not in its own member list");
        }

        member.SwitchOn();
        return null;
    }

    private void RestoreSnapshot(InstalledMember member, byte[] snapshot)
    {
        World.Sometimes($"procedure: a snapshot is restored on a {member.Role}");
        var disk = new SimulatedDisk(new Prng(0));
        disk.WriteAll(SnapshotPath, snapshot);
        SnapshotSource Open() => SnapshotSource.Open(disk.Open(SnapshotPath), SnapshotPath);
        var bump = NextBump();
        var saved = SnapshotRestore.Verify(Open(), bump: 0);
        RestoreAll(member, saved, store => SnapshotRestore.Fill(store, Open(), bump));
    }

    private void RestoreArchive(InstalledMember member, ArchivedState state)
    {
        World.Sometimes("procedure: the archive is restored");
        var bump = NextBump();
        RestoreAll(member, state.Revision, store => state.Fill(store, bump));
    }

    /// <summary>
    /// Restores one machine after another, while the old members may still run. With the original cluster token, the
    /// new members get the old members' IDs. The operator may forget some machines.
    /// </summary>
    private void RestoreAll(InstalledMember first, Revision saved, Func<IOrderedStore, Revision> fill)
    {
        var listed = World.Chance.Chance(1, 4) ? [] : first.Cluster.Listed;
        var voters = MachinesOf(listed.Where(static member => !member.IsLearner));
        var replicas = MachinesOf(listed.Where(static member => member.IsReadReplica));
        if (!voters.Contains(first.Machine) && !replicas.Contains(first.Machine))
            voters.Add(first.Machine);
        if (replicas.Count > 0)
            World.Sometimes("procedure: a restore keeps read replicas");
        List<Machine> founders = [.. voters, .. replicas];
        var token = World.Chance.Chance(3, 4) ? ProcedureRun.FirstToken : "restored";
        var cluster = run.AddCluster($"restored with the token {token}", first.Cluster.WritesUpTo(saved));
        void RestoreOn(Machine machine)
        {
            var old = machine.Member;
            var plan = PlanOf(voters, replicas, token, machine);
            var directory = new DataReplacement(run, machine).Finish(plan, fill);
            var heir = new InstalledMember(run, cluster, machine, directory, plan)
            {
                MustNotVote = replicas.Contains(machine),
            };
            if (old is not null)
                run.Archive?.OnReplaced(old, heir, continuesData: false);
            heir.Start();
        }

        RestoreOn(first.Machine);
        foreach (var machine in founders.Where(machine => machine != first.Machine && World.Chance.Chance(3, 4)))
            After(World.Between(TimeSpan.Zero, _restoreSpreadMax), () => RestoreOn(machine));
        Grow(cluster, founders);
    }

    private List<Machine> MachinesOf(IEnumerable<Member> members) =>
        [.. members.Select(member => run.Machines.First(machine => machine.IsAt(member.PeerUrls)))];

    /// <summary>
    /// Adds members to the cluster on up to two more machines. Such a machine may still host a member of an older
    /// cluster.
    /// </summary>
    private void Grow(TrueCluster cluster, List<Machine> founders)
    {
        var others = run
            .Machines.Except(founders)
            .Where(machine => machine.Member is null || World.Chance.Chance(1, 4));
        foreach (var machine in others.Take(World.Chance.Below(3)))
            additions.Add(cluster, machine, (AddedRole)World.Chance.Below(3));
    }

    /// <summary>
    /// Returns the amount by which the next restore or recovery bumps the revision. Only the first bump may be zero,
    /// because two restores to the same revision are indistinguishable.
    /// </summary>
    private long NextBump() => _bumps++ == 0 && World.Chance.Chance(1, 3) ? 0 : 1_000_000L << (2 * _bumps);
}
