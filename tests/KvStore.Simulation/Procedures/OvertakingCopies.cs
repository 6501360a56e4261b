namespace KvStore.Simulation;

/// <summary>
/// Starts all members but one on older copies of their directories, and lets the copies write until they have overtaken
/// that member. When the member returns, it must be fenced, and the copies must go on serving. The copies count as a
/// cluster of their own, so <see cref="PeerStreams"/> fails the run if either side admits the other.
/// </summary>
internal sealed class OvertakingCopies(ProcedureRun run, TrueCluster original)
{
    /// <summary>Within this time, each member has probed each peer, and so knows the process that leads.</summary>
    private static readonly TimeSpan _probeTime = TimeSpan.FromSeconds(5);

    private SimulatedWorld World => run.World;

    /// <summary>Call this while the cluster is healthy, and a client writes.</summary>
    public void Run()
    {
        var members = original.Remaining.Where(member => !original.HasRemoved(member)).ToList();
        var voters = members.FindAll(static member => member.Status!.IsVoter);
        if (voters.Count < 3 || members.Count < original.Listed.Count)
            return;
        var sound = run.AnyOf(voters)!;
        var others = members.FindAll(member => member != sound);
        var directories = others.ConvertAll(static member => member.Data.Copy());
        RestartSometimes(original, members);
        run.MustServe(original);
        World.RunUntil(World.Now + _probeTime);
        members.ForEach(static member => member.SwitchOff());

        var branch = run.AddCluster("older copies", []);
        var copies = others.Zip(directories, (member, data) => member.ReplaceBy(branch, data)).ToList();
        copies.ForEach(static copy => copy.Start());
        run.Must(
            () => copies.TrueForAll(copy => copy.Status?.AppliedIndex > original.Applied),
            "the older copies do not overtake"
        );
        World.RunUntil(World.Now + _probeTime);
        RestartSometimes(branch, copies);
        if (copies[0].Status!.Term == sound.Status!.Term)
            World.Sometimes("two branches had the same term");

        sound.Wrong = new WrongDirectory(WrongKind.Overtaken, sound.OwnData);
        sound.SwitchOn();
        run.Must(() => sound.Wrong.Refusals > 1, "the overtaken member is not fenced");
        run.MustServe(branch);
    }

    private void RestartSometimes(TrueCluster cluster, List<InstalledMember> members)
    {
        while (World.Chance.Chance(1, 2))
        {
            run.MustServe(cluster);
            members.ForEach(static member => member.SwitchOff());
            members.ForEach(static member => member.SwitchOn());
        }
    }
}
