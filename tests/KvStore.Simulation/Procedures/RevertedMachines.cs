using KvStore.Node;

namespace KvStore.Simulation;

/// <summary>
/// Sets all machines back to snapshots of one instant, together or in turn. A learner that was added after that instant
/// may run on. Each refused copy must stay out while a voter has its newer directory, running or not. Once all machines
/// are back, they must serve every write of the snapshots. That needs a command only if the learner has objected.
/// </summary>
internal sealed class RevertedMachines(ProcedureRun run, TrueCluster original, MemberAdditions additions)
{
    /// <summary>Within this time, each member has learned and stored how far its peers have applied.</summary>
    private static readonly TimeSpan _learningTime = TimeSpan.FromSeconds(11);

    private static readonly TimeSpan _pauseMax = TimeSpan.FromSeconds(5);

    private SimulatedWorld World => run.World;

    /// <summary>Call this while the cluster is healthy, and a client writes.</summary>
    public void Run(Action stopWrites)
    {
        var members = original.Remaining.Where(member => !original.HasRemoved(member)).ToList();
        if (members.Count(static member => member.Status!.IsVoter) < 3 || members.Count < original.Listed.Count)
            return;
        RunUntilSnapshot(members);
        var snapshots = members.ToDictionary(static member => member, static member => member.Data.Copy());
        var reverted = run.AddCluster("reverted machines", original.Writes);
        var learner = World.Chance.Chance(1, 2) ? AddLearner() : null;
        run.MustServe(original);
        World.RunUntil(World.Now + _learningTime);

        var isInTurn = World.Chance.Chance(2, 3);
        while (run.AnyOf(members) is { } member)
        {
            members.Remove(member);
            var copy = member.ReplaceBy(reverted, snapshots[member]);
            copy.Wrong = new WrongDirectory(WrongKind.Reverted, copy.OwnData);
            copy.Start();
            if (isInTurn && members.Exists(static objector => objector.Status!.IsVoter))
                MustStayOut(copy, objectors: members);
        }

        learner?.SwitchOff();
        World.After(World.Between(TimeSpan.Zero, _pauseMax), () => learner?.SwitchOn());
        World.RunUntil(World.Now + _pauseMax);
        var since = World.Now;
        run.Must(
            () => !TryTrust(reverted, learner) && reverted.LastServed > since,
            "the reverted machines do not serve"
        );
        stopWrites();
        run.Must(() => !TryTrust(reverted, learner) && reverted.HasConverged, "the reverted machines do not converge");
        if (World.Failure is null)
            reverted.JudgeEnd(hasRivals: learner is not null);
        World.Sometimes($"machines served that were reverted {(isInTurn ? "in turn" : "together")}");
    }

    /// <summary>Usually stops while a write is under way, so that the logs of the snapshots differ.</summary>
    private void RunUntilSnapshot(List<InstalledMember> members)
    {
        var step = TimeSpan.FromMicroseconds(500);
        var end = members.Max(static member => member.Status!.LastIndex.Value);
        run.Must(() => members.Exists(member => member.Status!.LastIndex.Value > end), () => "nobody writes", step);
        World.RunUntil(World.Now + World.Between(TimeSpan.Zero, FaultPlan.UsualSync));
    }

    private InstalledMember? AddLearner()
    {
        var machine = run.Machines[^1];
        additions.Add(original, machine, AddedRole.Learner);
        run.Must(() => machine.Member is { Status.IsPublished: true }, "the learner does not join");
        machine.Member?.Wrong = new WrongDirectory(WrongKind.Overtaken, machine.Member.OwnData);
        World.Sometimes("a learner was forgotten");
        return machine.Member;
    }

    /// <summary>If the learner has fenced a copy, does what the manual says: stops it, and trusts that copy.</summary>
    private bool TryTrust(TrueCluster reverted, InstalledMember? learner)
    {
        foreach (var copy in learner is null ? [] : reverted.Remaining)
        {
            var file = new IdentityFile(copy.Data.Disk, run.Options);
            if (
                file.Read() is not { Fence: { } fence } record
                || !fence.Objectors.Contains(learner!.Machine.PeerUrls[0])
            )
                continue;
            World.Sometimes("a copy was trusted against a forgotten learner");
            learner.SwitchOff();
            copy.SwitchOff();
            record.Fence = null;
            file.Write(record);
            copy.SwitchOn();
            return true;
        }

        return false;
    }

    private void MustStayOut(InstalledMember copy, List<InstalledMember> objectors)
    {
        run.Must(() => copy.Wrong!.Refusals > 0, "a reverted machine is not refused");
        if (World.Chance.Chance(1, 2))
            objectors.ForEach(static objector => objector.SwitchOff());
        World.RunUntil(World.Now + World.Between(TimeSpan.Zero, _pauseMax));
        if (copy.Cluster.Remaining.FirstOrDefault(static member => member.IsUp) is { } early)
            World.Fail($"{early} takes part, although a voter still has its newer directory");
        objectors.ForEach(static objector => objector.SwitchOn());
    }
}
