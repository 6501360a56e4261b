namespace KvStore.Simulation;

/// <summary>
/// The members of an earlier, unrelated cluster that ran on the same machines. They come back for a while in place of
/// the present members. If both clusters used the same cluster token, they have the same cluster ID and member IDs.
/// </summary>
internal sealed class Strangers(ProcedureRun run)
{
    private readonly List<InstalledMember> _members = [];
    private readonly List<InstalledMember> _displaced = [];

    private SimulatedWorld World => run.World;

    /// <summary>
    /// In half of the runs, founds an unrelated cluster before the cluster under test. That cluster is stopped once it
    /// has chosen the random ID that distinguishes it (its history ID).
    /// </summary>
    public void Found()
    {
        if (World.Chance.Chance(1, 2))
            return;
        var cluster = run.AddCluster("strangers", []);
        var token = World.Chance.Chance(2, 3) ? ProcedureRun.FirstToken : "another";
        var machines = run.Machines.Take(run.Plan.Members).ToList();
        foreach (var machine in machines)
        {
            var plan = NewClusters.PlanOf(machines, replicas: [], token, machine);
            var data = DataDirectory.Empty(World.Chance, run.Options);
            _members.Add(new InstalledMember(run, cluster, machine, data, plan));
        }

        _members.ForEach(static member => member.Start());
        run.Must(
            () => _members.TrueForAll(static member => member.Gate is { History: not 0 }),
            static () => "the strangers get no history ID",
            run.Options.TickInterval
        );
        _members.ForEach(static member => member.Destroy());
    }

    public bool Contains(InstalledMember member) => _members.Contains(member);

    /// <summary>
    /// Runs a member of an unrelated cluster at this member's address for a while. Does nothing until all founding
    /// members know their cluster's random history ID, which they need to tell the two clusters apart (ADR 0039).
    /// </summary>
    public void Displace(InstalledMember member, TimeSpan time)
    {
        var isYoung = run.Members.Any(static other => other.IsFounder && other.Gate is not { History: not 0 });
        if (isYoung || _members.Find(stranger => stranger.Machine == member.Machine) is not { } stranger)
            return;
        World.Sometimes("a stranger ran at a member's address");
        _displaced.Add(member);
        Install(stranger);
        World.After(time, () => BringBack(member));
    }

    public void Leave() => _displaced.ToList().ForEach(BringBack);

    private void BringBack(InstalledMember member)
    {
        if (_displaced.Remove(member))
            Install(member);
    }

    private static void Install(InstalledMember member)
    {
        member.Machine.Member!.SwitchOff();
        member.Machine.Member = member;
        member.SwitchOn();
    }
}
