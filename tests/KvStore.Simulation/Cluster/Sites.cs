using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// In a third of the runs, the members are at three sites and have leader priorities, and some added members are read
/// replicas. This class has its own random generator, so that its choices do not affect the runs without sites.
/// </summary>
internal sealed class Sites
{
    /// <summary>
    /// How long a leadership transfer overrides the priorities. It is shorter than in production, so that runs outlast
    /// it.
    /// </summary>
    public static readonly TimeSpan TransferHold = TimeSpan.FromSeconds(20);

    private const int Zones = 3;

    private readonly NodeRun _run;
    private readonly Prng _chance;
    private readonly int[] _priorities;
    private readonly TimeSpan _distance;

    public Sites(NodeRun run, ulong seed)
    {
        (_run, _chance) = (run, new Prng(seed ^ 0x51735));
        AreUsed = _chance.Chance(1, 3);
        _priorities = [.. Enumerable.Range(0, Zones).Select(_ => AreUsed ? _chance.Below(4) : LeaderPriority.Default)];
        _distance = AreUsed ? TimeSpan.FromMilliseconds(_chance.Below(31)) : TimeSpan.Zero;
    }

    public bool AreUsed { get; }

    private SimulatedWorld World => _run.World;

    public int PriorityOf(MemberId member) => _priorities[ZoneOf(member)];

    public TimeSpan Distance(MemberId from, MemberId to) => ZoneOf(from) == ZoneOf(to) ? TimeSpan.Zero : _distance;

    public bool DrawReplica() => AreUsed && _chance.Chance(1, 2);

    /// <summary>Cuts all links of one site. <see cref="SimulatedNetwork.CutSome"/> heals them.</summary>
    public void CutOneOff()
    {
        var zone = _chance.Below(Zones);
        World.Sometimes("fault: a site is cut off");
        foreach (
            var (inside, outside) in _run
                .Active.Where(member => ZoneOf(member.Id) == zone)
                .SelectMany(inside =>
                    _run.Active.Where(member => ZoneOf(member.Id) != zone).Select(outside => (inside.Id, outside.Id))
                )
        )
        {
            _run.Network.Cut(inside, outside);
            _run.Network.Cut(outside, inside);
        }
    }

    /// <summary>
    /// Checks that, without faults, the leadership moves to a member of the highest priority and stays there.
    /// </summary>
    public void MustComeToRest()
    {
        if (!AreUsed)
            return;
        _run.Must(IsLedByHighestPriority, "the leadership does not move to the highest priority");
        if (World.Failure is not null)
            return;
        var term = _run.Leader!.Node!.Status.Term;
        World.RunUntil(World.Now + TransferHold + (12 * _run.Options.ElectionTimeout));
        if (_run.Leader?.Node!.Status.Term != term)
            World.Fail("the leadership does not rest at the highest priority");
        World.Sometimes("the leadership rested at the highest priority");
    }

    private static int ZoneOf(MemberId member) => (int)(member.Value % Zones);

    private bool IsLedByHighestPriority() =>
        _run.Leader?.Node!.Status is { } leader
        && _run.Active.All(member =>
            member.Node!.Status is var status
            && status.Leader == leader.Self
            && (status.Role == NodeRole.Learner || PriorityOf(member.Id) <= PriorityOf(leader.Self))
        );
}
