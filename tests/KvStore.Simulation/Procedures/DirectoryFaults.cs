using KvStore.Node;

namespace KvStore.Simulation;

/// <summary>
/// Rolls back, wipes, swaps and clones the directories of founding members, and stops any member for a while. Each
/// member's own directory is kept, so no acknowledged write may be lost. <see cref="InstalledMember"/> checks that a
/// refused directory never takes part again, and that no member exits with its own.
/// </summary>
internal sealed class DirectoryFaults(ProcedureRun run, MemberAdditions additions)
{
    /// <summary>Long enough for peers to learn of a member's progress several times.</summary>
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
    /// Until its first refusal, a wrong directory may reach only peers that can detect it. Nothing can protect a
    /// cluster from a wrong directory that finds a majority first (ADR 0077).
    /// </summary>
    public static bool MayMeet(InstalledMember? member, InstalledMember? peer)
    {
        if (member?.Wrong is not { MayRun: true } wrong)
            return true;
        if (peer is not { IsUp: true, Wrong: null, Gate: { } gate } || peer.Cluster != member.Cluster)
            return false;
        var known = gate.Introduce().Others.FirstOrDefault(other => other.Member == member.Id.Value);
        return wrong.Kind == WrongKind.Wiped
            ? known is { Directory: not 0 }
            : member.IsUp && known?.Applied > member.Node!.Opened.LogEnd.Value;
    }

    public void Begin()
    {
        CopyAll();
        run.Repeat(_interval, MountWrongDirectory);
        run.Repeat(_interval, StopOne);
        run.Repeat(_interval, BringStranger);
    }

    /// <summary>Puts the right directories back, but may add one wiped member again in its fenced directory.</summary>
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

    /// <summary>Gives up a wiped member's own directory, but only once in a run, so that a majority remains.</summary>
    public bool TryAddAgain(InstalledMember wiped)
    {
        if (_hasAddedAgain)
            return false;
        _hasAddedAgain = true;
        World.Sometimes("a member was added again in its fenced directory");
        wiped.Machine.RefusedEmptyDirectory = wiped.Data;
        wiped.Destroy();
        additions.Add(wiped.Cluster, wiped.Machine, AddedRole.Voter);
        return true;
    }

    /// <summary>
    /// The founders that run on their own directories, and have taken part in a cluster with a history ID.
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
