using KvStore.Node;

namespace KvStore.Simulation;

/// <summary>
/// Starts founding members on wrong data directories (rolled back, wiped, swapped or cloned), and stops any member for
/// a while. Each member's correct directory is kept, so no acknowledged write may be lost.
/// <see cref="InstalledMember"/> checks that a directory that was refused stays out while it can do harm, and that no
/// member exits while it runs on its correct directory.
/// </summary>
internal sealed class DirectoryFaults(ProcedureRun run, MemberAdditions additions)
{
    /// <summary>
    /// How long faults are injected. In this time, peers learn of each member's applied index several times.
    /// </summary>
    public static readonly TimeSpan FaultTime = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _wrongMax = TimeSpan.FromSeconds(10);

    private readonly Dictionary<InstalledMember, DataDirectory> _copies = [];
    private bool _hasAddedAgain;

    /// <summary>True if all members have --initial-cluster-state=auto, with --allow-founding left on.</summary>
    public bool IsAuto { get; } = run.World.Chance.Chance(1, 2);

    public Strangers Strangers { get; } = new(run);

    private SimulatedWorld World => run.World;

    /// <summary>
    /// Whether the simulation lets a member reach a peer. A member on a wiped or rolled-back data directory that is
    /// still undetected may reach only peers that can detect it. Nothing can protect a cluster if such a member first
    /// finds a majority that cannot (ADR 0077).
    /// </summary>
    public static bool MayMeet(InstalledMember? member, InstalledMember? peer)
    {
        if (member?.Wrong is not { MayRun: true, Kind: not WrongKind.Overtaken } wrong)
            return true;
        if (peer is not { IsUp: true, Wrong: null, Gate: { } gate } || peer.Cluster != member.Cluster)
            return false;
        var known = gate.Introduce().Others.FirstOrDefault(other => other.Member == member.Id.Value);
        return wrong.Kind == WrongKind.Wiped
            ? known is { Directory: not 0 }
            : member.IsUp && known?.Applied > member.Node!.Opened.LogEnd.Value;
    }

    /// <summary>
    /// An objector can forget its objection in a crash. The fence may then fall, but only if every voter answers, and
    /// each majority has all that the cluster has applied.
    /// </summary>
    public void CheckFallenFence(InstalledMember member)
    {
        World.Sometimes("a fence fell after its objector had forgotten");
        var cluster = member.Cluster;
        var voters = cluster.Listed.Where(static listed => !listed.IsLearner);
        var machines = run.Machines.Where(machine => voters.Any(voter => machine.IsAt(voter.PeerUrls)));
        var reports = machines.Select(static machine => machine.Server?.Report()).ToList();
        if (reports.Contains(null))
            World.Fail($"the fence of {member} falls while a voter is silent");
        else if (reports.Count(report => report!.LastIndex < cluster.Applied.Value) > reports.Count / 2)
            World.Fail($"the fence of {member} falls while a majority lacks entry {cluster.Applied}");
    }

    public void Begin()
    {
        CopyAll();
        run.Repeat(_interval, MountWrongDirectory);
        run.Repeat(_interval, StopOne);
        run.Repeat(_interval, BringStranger);
    }

    /// <summary>
    /// Gives all members their correct data directories back. One wiped member may instead be added as a new member, on
    /// the empty directory that the cluster has refused.
    /// </summary>
    public void Mend()
    {
        Strangers.Leave();
        var wrong = run.Members.Where(static member => member.Wrong is not null).ToList();
        wrong.ForEach(static member => member.SwitchOff());
        var empty = wrong.Find(member =>
            member.Wrong!.Refusals > 0 && !MemberData.HasLog(member.Data.Disk, run.Options)
        );
        if (empty is not null)
            TryAddAgain(empty);
        wrong.ForEach(static member => member.Wrong = null);
    }

    /// <summary>
    /// Discards a wiped member's original data, and adds its machine to the cluster as a new member. This happens at
    /// most once in a run, and only after all founders have opened a log, so that a majority remains.
    /// </summary>
    public bool TryAddAgain(InstalledMember wiped)
    {
        if (_hasAddedAgain || run.Members.Any(static member => member is { IsFounder: true, Node: null }))
            return false;
        _hasAddedAgain = true;
        World.Sometimes("a member was added again in its fenced directory");
        wiped.Machine.RefusedEmptyDirectory = wiped.Data;
        wiped.Destroy();
        additions.Add(wiped.Cluster, wiped.Machine, AddedRole.Voter);
        return true;
    }

    /// <summary>
    /// The members eligible for the next injected fault, such as a wiped, outdated or swapped data directory. They are
    /// initial members that run on their own directories and know the random ID of the cluster's history.
    /// </summary>
    private List<InstalledMember> Candidates() =>
        [
            .. run.Members.Where(member =>
                member is { IsFounder: true, IsUp: true, Wrong: null, Status.History: not 0 }
                && !Strangers.Contains(member)
            ),
        ];

    private void CopyAll()
    {
        foreach (var member in Candidates().Where(member => !_copies.ContainsKey(member)))
            _copies[member] = member.Data.Copy();
    }

    private void MountWrongDirectory()
    {
        var candidates = Candidates();
        if (candidates.Count < 2)
            return;
        CopyAll();
        var member = run.AnyOf(candidates)!;
        var other = run.AnyOf(candidates.FindAll(candidate => candidate != member))!;
        var kind = (WrongKind)World.Chance.Below(4);
        World.Note($"the directory of {member} is {kind}");
        List<(InstalledMember Member, DataDirectory Data)> mounts = kind switch
        {
            WrongKind.RolledBack => [(member, _copies[member].Copy())],
            WrongKind.Wiped when World.Chance.Chance(1, 2) => [(member, Empty()), (other, Empty())],
            WrongKind.Wiped => [(member, Empty())],
            WrongKind.Swapped => [(member, other.OwnData), (other, member.OwnData)],
            _ => [(member, other.OwnData.Copy())],
        };
        var members = mounts.ConvertAll(static mount => mount.Member);
        WhileOff(members, () => mounts.ForEach(mount => mount.Member.Wrong = new WrongDirectory(kind, mount.Data)));
        World.After(World.Between(TimeSpan.Zero, _wrongMax), () =>
        {
            if (!run.IsHealed)
                WhileOff(members, () => members.ForEach(static mended => mended.Wrong = null));
        });
    }

    private DataDirectory Empty() => DataDirectory.Empty(World.Chance, run.Options);

    private static void WhileOff(List<InstalledMember> members, Action mount)
    {
        members.ForEach(static member => member.SwitchOff());
        mount();
        members.ForEach(static member => member.SwitchOn());
    }

    private void BringStranger()
    {
        if (run.AnyOf(Candidates()) is { } member)
            Strangers.Displace(member, World.Between(TimeSpan.Zero, _interval));
    }

    private void StopOne()
    {
        var member = run.AnyMember()!;
        member.SwitchOff();
        World.After(World.Between(TimeSpan.Zero, _interval), member.SwitchOn);
    }
}
