using KvStore.Node;

namespace KvStore.Simulation;

/// <summary>
/// A simulated operator, who founds the first cluster, and then recovers, restores or replaces members at random
/// moments: as a drill, while a site is cut off, or after a disaster. The operator does not check first whether the old
/// cluster still works.
/// </summary>
internal sealed class Operator
{
    private const int ProceduresMax = 3;

    private readonly ProcedureRun _run;
    private readonly MemberAdditions _additions;
    private readonly NewClusters _newClusters;

    public Operator(ProcedureRun run)
    {
        _run = run;
        _additions = new MemberAdditions(run);
        _newClusters = new NewClusters(run, _additions);
    }

    /// <summary>True if nothing is left to do, except in clusters that have no majority.</summary>
    public bool IsDone => _newClusters.IsDone && _additions.IsDone;

    public MemberAdditions Additions => _additions;

    private SimulatedWorld World => _run.World;

    public void Found()
    {
        var cluster = _run.AddCluster("founded", []);
        var founders = _run.Machines.Take(_run.Plan.Members).ToList();
        foreach (var machine in founders)
        {
            var plan = NewClusters.PlanOf(founders, replicas: [], ProcedureRun.FirstToken, machine);
            new InstalledMember(_run, cluster, machine, DataDirectory.Empty(World.Chance, _run.Options), plan).Start();
        }

        var others = World.Chance.Chance(1, 8) ? 0 : 1 + World.Chance.Below(2);
        foreach (var machine in _run.Machines.Skip(founders.Count).Take(others))
            _additions.Add(cluster, machine, World.Chance.Chance(2, 3) ? AddedRole.Replica : AddedRole.Learner);
    }

    /// <summary>
    /// Schedules the operator's actions, and the snapshots that restores need, at random moments within the given time.
    /// </summary>
    public void Schedule(TimeSpan time)
    {
        _newClusters.SaveSnapshot();
        World.After(World.Between(TimeSpan.Zero, time), _newClusters.SaveSnapshot);
        for (var left = 1 + World.Chance.Below(ProceduresMax); left > 0; left--)
            World.After(World.Between(TimeSpan.Zero, time), CarryOutOne);
        // Runs with a backup archive replace more members, to test new members that lack the changes which are not yet
        // archived.
        if (_run.Archive is not null && World.Chance.Chance(1, 2))
            World.After(World.Between(time / 2, time), ReplaceAny);
    }

    private void CarryOutOne()
    {
        if (_run.AnyMember() is not { } member)
            return;
        switch (World.Chance.Below(8))
        {
            case 0:
                Replace(member);
                break;
            case 1 when member.Role != "voter":
                Remove(member);
                break;
            default:
                var delay = StageIncident(member);
                _newClusters.BeginAfter(delay, member);
                break;
        }
    }

    private void ReplaceAny()
    {
        if (_run.AnyMember() is { } member)
            Replace(member);
    }

    private void Replace(InstalledMember member)
    {
        World.Sometimes("procedure: a member is replaced");
        var role = MemberAdditions.RoleOf(member);
        member.Destroy();
        _additions.Add(member.Cluster, member.Machine, role);
    }

    private void Remove(InstalledMember member)
    {
        // Remove only learners without automatic promotion. Any other learner might be a voter by the time of its
        // removal.
        if (
            !member.Cluster.Listed.Any(listed =>
                listed.Id == member.Id && listed is { IsLearner: true, AutoPromote: false }
            )
        )
            return;
        World.Note($"{member} is to be removed");
        var request = new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = member.Id };
        member.Cluster.Leader?.Ask(request, static _ => { });
    }

    /// <summary>
    /// Stages the reason for a new cluster: a drill, a partition or a disaster. Returns the operator's reaction time.
    /// </summary>
    private TimeSpan StageIncident(InstalledMember survivor)
    {
        var others = survivor.Cluster.Remaining.Where(member => member != survivor).ToList();
        switch (World.Chance.Below(3))
        {
            case 0:
                World.Sometimes("occasion: a drill");
                return TimeSpan.Zero;
            case 1:
                World.Sometimes("occasion: a site is cut off");
                CutOff([survivor, .. others.Where(_ => World.Chance.Chance(1, 4))]);
                break;
            default:
                World.Sometimes("occasion: a disaster");
                foreach (var member in others.Where(static member => member.Role == "voter"))
                    Strike(member);
                break;
        }

        return World.Between(TimeSpan.Zero, TimeSpan.FromSeconds(World.Chance.Chance(1, 4) ? 6 : 2));
    }

    private void CutOff(List<InstalledMember> site)
    {
        var inside = site.ConvertAll(static member => member.Machine);
        foreach (var outside in _run.Machines.Except(inside))
        {
            foreach (var machine in inside)
            {
                _run.Network.Cut(machine.Address, outside.Address);
                _run.Network.Cut(outside.Address, machine.Address);
            }
        }
    }

    /// <summary>Destroys the member, or switches it off until everything heals, or spares it.</summary>
    private void Strike(InstalledMember member)
    {
        var fate = World.Chance.Below(5);
        if (fate < 2)
            member.Destroy();
        else if (fate < 4)
            member.SwitchOff();
    }
}
