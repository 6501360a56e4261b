using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// A cluster of healthy members that repeatedly loses its leader. Measures how long clients wait, and how often a vote
/// is split.
/// </summary>
internal sealed class ElectionRun
{
    /// <summary>
    /// The client retries its put on a surviving member at this interval, because it does not know the leader.
    /// </summary>
    private static readonly TimeSpan _putInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>The real transport's maximum backoff between connection attempts.</summary>
    private static readonly TimeSpan _reconnectMax = TimeSpan.FromSeconds(1);

    private readonly TestCluster _cluster;
    private TestMember? _lostLeader;

    public ElectionRun(ulong seed, int members, TimeSpan delay, TimeSpan jitter)
    {
        _cluster = TestCluster.Founded(members, seed);
        _cluster.Network.Faults = NetworkFaults.None with
        {
            DelayMin = delay,
            DelayMax = delay + jitter,
            CutsNoticedPerMille = 0,
        };
        foreach (var member in _cluster.Members)
        {
            // Stagger the starts, because real processes do not tick in step.
            _cluster.Run(World.Between(TimeSpan.Zero, TestMember.TickInterval));
            member.Start();
            member.Process.LaneDelay = LaneDelay;
        }
    }

    private SimulatedWorld World => _cluster.World;

    /// <summary>Loses the leader the given number of times, and heals the cluster in between.</summary>
    public ElectionFigures LoseLeaders(int times, LeaderLoss loss)
    {
        var figures = new ElectionFigures();
        for (var i = 0; i < times; i++)
            LoseLeader(loss, figures);
        MustAllRun();
        return figures;
    }

    /// <summary>Runs the cluster without faults, and returns the number of needless elections.</summary>
    public int Idle(TimeSpan span)
    {
        UntilAllFollow();
        var before = TermsWith(TraceKind.BecameCandidate);
        _cluster.Run(span);
        MustAllRun();
        return TermsWith(TraceKind.BecameCandidate) - before;
    }

    private void MustAllRun() => _cluster.Members.Should().OnlyContain(static member => member.EndedBecause == null);

    private TimeSpan LaneDelay(string lane) =>
        lane == "log"
            ? World.Between(TimeSpan.FromMicroseconds(200), TimeSpan.FromMilliseconds(5))
            : World.Between(TimeSpan.FromMicroseconds(1), TimeSpan.FromMicroseconds(200));

    private int TermsWith(TraceKind kind) =>
        _cluster
            .Members.SelectMany(static member => member.Traced)
            .Where(traced => traced.Kind == kind)
            .DistinctBy(static traced => traced.A)
            .Count();

    private int SplitVotes() => TermsWith(TraceKind.BecameCandidate) - TermsWith(TraceKind.BecameLeader);

    private void UntilAllFollow() =>
        _cluster.Until(
            () => _cluster.Members.Any(leader => _cluster.Members.All(other => other.Status.Leader == leader.Id)),
            "a leader that all members follow"
        );

    private void LoseLeader(LeaderLoss loss, ElectionFigures figures)
    {
        UntilAllFollow();
        _cluster.Run(World.Between(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2)));
        var lost = _cluster.Leader();
        var others = _cluster.Members.Where(member => member != lost).ToList();
        var splitBefore = SplitVotes();
        var start = World.Now;
        _lostLeader = lost;
        _cluster.Isolate(lost);
        if (loss == LeaderLoss.Ended)
            others.ForEach(other => World.After(_cluster.Network.Faults.DelayMin, () => FailToConnect(other, lost)));

        var client = others[World.Chance.Below(others.Count)];
        var puts = new List<RequestId>();
        KeepPutting(client, lost, puts);
        _cluster.Until(() => others.Exists(static member => member.Status.IsLeader), "the next leader");
        figures.WithoutLeader.Add(World.Now - start);
        _cluster.Until(() => puts.Exists(IsDone), "an answered put");
        figures.UntilPut.Add(World.Now - start);
        figures.SplitVotes += SplitVotes() - splitBefore;
        _lostLeader = null;
        _cluster.Network.Heal();

        bool IsDone(RequestId put) => client.Answers.TryGet(put, out var reply) && reply.Error is null;
    }

    private void FailToConnect(TestMember member, TestMember lost)
    {
        if (_lostLeader != lost)
            return;
        member.Process.Run(() => member.Node!.OnUnreachable(lost.Id));
        World.After(World.Between(_reconnectMax / 2, _reconnectMax), () => FailToConnect(member, lost));
    }

    private void KeepPutting(TestMember client, TestMember lost, List<RequestId> puts)
    {
        if (_lostLeader != lost)
            return;
        puts.Add(client.Put("key", ""));
        World.After(_putInterval, () => KeepPutting(client, lost, puts));
    }
}
