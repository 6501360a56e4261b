using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Checks liveness during a fault (D9). In a healed cluster, a minority hangs or is reachable only one way, or all
/// members are slow or hang. The clients of healthy members must get their answers within a bound, and no renewed lease
/// may expire.
/// </summary>
internal sealed class SickPhase(NodeRun run)
{
    /// <summary>
    /// A client may wait three election timeouts: to detect the fault, for the election, and for a second election.
    /// </summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(3);

    /// <summary>Without pre-vote, election timeouts are up to twice as long, and split votes repeat.</summary>
    private static readonly TimeSpan _waitMaxWithoutPreVote = TimeSpan.FromSeconds(12);

    /// <summary>
    /// A client's longest wait in a one-way partition. A leader that receives nothing steps down after two election
    /// timeouts, and its followers notice after one more. They then give way at most twice to the old leader's
    /// campaign, which cannot succeed, and wait up to two timeouts each time.
    /// </summary>
    private static readonly TimeSpan _waitMaxOneWay = TimeSpan.FromSeconds(8);

    /// <summary>Lease IDs start here, so that they do not collide with those of <see cref="NodeClients"/>.</summary>
    private const long FirstLease = 1_000_000;

    private readonly List<SteadyClient> _clients = [];
    private string? _slowLane;

    private SimulatedWorld World => run.World;

    public bool OnReply(RequestId request, in Reply reply)
    {
        foreach (var client in _clients)
        {
            if (client.OnReply(request, reply))
                return true;
        }

        return false;
    }

    /// <summary>
    /// Returns a random delay if the named lane (worker thread) is being slowed down, and otherwise null.
    /// </summary>
    public TimeSpan? LaneDelay(string lane) =>
        lane == _slowLane ? World.Between(TimeSpan.FromSeconds(1.1), TimeSpan.FromSeconds(2.5)) : null;

    public void Run()
    {
        var voters = run.Active.Where(static member => !member.Node!.Status.IsLearner).ToList();
        var minority = (run.Leader!.Node!.Status.Members.Count(static member => !member.IsLearner) - 1) / 2;
        if (World.Chance.Chance(1, 8))
            SlowDownAll(voters);
        else if (World.Chance.Chance(1, 8))
            HangAllDisks(voters);
        else if (minority == 0)
            HangWithoutMajority(voters);
        else if (run.Options.PreVote && World.Chance.Chance(1, 6))
            CutOneWay(voters);
        else
            HangMinority(voters, 1 + World.Chance.Below(minority));
        _clients.ForEach(static client => client.Stop());
        run.Must(() => _clients.TrueForAll(static client => client.IsIdle), "a call gets no answer after a hang");
    }

    private void HangMinority(List<NodeMember> sound, int count)
    {
        var sick = new List<NodeMember>();
        while (sick.Count < count)
        {
            sick.Add(
                sick.Count == 0 && World.Chance.Chance(2, 3) ? run.Leader! : sound[World.Chance.Below(sound.Count)]
            );
            sound.Remove(sick[^1]);
        }

        BeginClients(sound);
        var abandoned = new LeaseId(FirstLease);
        var isGranted = false;
        _clients[0].Grant(abandoned, () => isGranted = true);
        run.Must(() => isGranted, "no lease is granted");

        var duration = Hang.AnyDuration(World);
        var term = sound[0].Node!.Status.Term;
        var isLeaderSick = sick.Exists(static member => member.Node!.Status.IsLeader);
        sick.ForEach(member => Hang.Any(World.Chance).Begin(member.Process!, duration));
        var waitMax = run.Options.PreVote ? _waitMax : _waitMaxWithoutPreVote;
        CheckFor(duration, () => MustBeAnswered(waitMax, "a minority hangs"));
        if (!isLeaderSick && sound[0].Node!.Status.Term != term)
            World.Fail("a follower that hangs has caused an election");
        if (duration > waitMax + TimeSpan.FromSeconds(2 * SteadyClient.TtlSeconds))
            MustHaveEnded(abandoned);
    }

    private void CutOneWay(List<NodeMember> sound)
    {
        var odd = World.Chance.Chance(1, 2) ? run.Leader! : sound[World.Chance.Below(sound.Count)];
        sound.Remove(odd);
        BeginClients(sound);
        var isDeaf = World.Chance.Chance(1, 2);
        var leads = odd == run.Leader;
        var term = sound[0].Node!.Status.Term;
        World.Sometimes("fault: a member can be reached only one way");
        World.Note($"member {odd.Id} can only {(isDeaf ? "send" : "receive")}");
        foreach (var other in run.Active)
            run.Network.Cut(isDeaf ? other.Id : odd.Id, isDeaf ? odd.Id : other.Id);
        CheckFor(TimeSpan.FromSeconds(12), () =>
            MustBeAnswered(isDeaf && leads ? _waitMaxOneWay : _waitMax, "a member is cut off one way")
        );
        if (!leads && sound[0].Node!.Status.Term != term)
            World.Fail("a follower that is cut off one way has caused an election");
        run.Network.Heal();
    }

    private void HangAllDisks(List<NodeMember> voters)
    {
        BeginClients(voters);
        var duration = World.Between(TimeSpan.FromSeconds(3), TimeSpan.FromSeconds(12));
        World.Sometimes("fault: all disks hang");
        foreach (var member in run.Active)
            Hang.Disk.Begin(member.Process!, duration + World.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(200)));
        CheckFor(duration + TimeSpan.FromSeconds(2), () => MustKeepClients(voters));
    }

    /// <summary>Runs the check in each tick.</summary>
    private void CheckFor(TimeSpan duration, Action check)
    {
        for (var end = World.Now + duration; World.Failure is null && World.Now < end; )
        {
            World.RunUntil(World.Now + run.Options.TickInterval);
            check();
        }
    }

    private void MustBeAnswered(TimeSpan waitMax, string fault)
    {
        if (
            _clients.Select(static client => client.LongestWait).FirstOrDefault(wait => wait?.Time > waitMax)
            is var (what, time)
        )
            World.Fail($"a {what} at a sound member has waited for {time}, while {fault}");
    }

    /// <summary>
    /// Fails the run if one of these members would end its clients' streams to make them switch members. The real gRPC
    /// services do so once a hang has lasted two election timeouts.
    /// </summary>
    private void MustKeepClients(List<NodeMember> members)
    {
        if (
            members.Find(member =>
                member.Node!.Stall is { IsHang: true, SendsClientsAway: true } stall
                && stall.Duration >= 2 * run.Options.ElectionTimeout
            ) is
            { } sick
        )
            World.Fail($"member {sick.Id} sends its clients away, although no other member is better");
    }

    private void MustHaveEnded(LeaseId abandoned)
    {
        World.Sometimes("an abandoned lease ended during a hang");
        if (!run.Clients.Leases.HasEnded(abandoned))
            World.Fail("a lease that nobody renews does not end while a minority hangs");
    }

    /// <summary>
    /// With one or two voters, a hang can stop the whole cluster. Renewed leases must still not expire.
    /// </summary>
    private void HangWithoutMajority(List<NodeMember> voters)
    {
        BeginClients([run.Leader!]);
        var duration = Hang.AnyDuration(World);
        var victim = voters[World.Chance.Below(voters.Count)];
        Hang.Any(World.Chance).Begin(victim.Process!, duration);
        World.RunUntil(World.Now + duration + TimeSpan.FromSeconds(2));
    }

    private void SlowDownAll(List<NodeMember> voters)
    {
        BeginClients(voters);
        var term = voters[0].Node!.Status.Term;
        _slowLane = World.Chance.Chance(1, 2) ? "log" : "apply";
        World.Sometimes("fault: all members are slow");
        World.Note($"the {_slowLane} lanes of all members are slow");
        World.RunUntil(World.Now + TimeSpan.FromSeconds(15));
        if (voters.Exists(member => member.Node!.Status.Term != term))
            World.Fail("members that are all slow have held an election");
        _slowLane = null;
        World.RunUntil(World.Now + TimeSpan.FromSeconds(3));
    }

    private void BeginClients(List<NodeMember> members)
    {
        foreach (var member in members)
        {
            _clients.Add(new SteadyClient(run, member));
            _clients[^1].Begin(new LeaseId(FirstLease + _clients.Count));
        }

        run.Must(() => _clients.TrueForAll(static client => !client.Lease.IsNone), "no lease is granted");
        World.RunUntil(World.Now + World.Between(TimeSpan.Zero, TimeSpan.FromSeconds(1)));
    }
}
