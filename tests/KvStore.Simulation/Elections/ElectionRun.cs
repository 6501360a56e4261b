using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// A cluster of healthy members that repeatedly loses its leader. Measures how long clients wait, and how often a vote
/// is split.
/// </summary>
public sealed class ElectionRun
{
    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The client retries its put on a surviving member at this interval, because it does not know the leader.
    /// </summary>
    private static readonly TimeSpan _putInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>The real transport's maximum backoff between connection attempts.</summary>
    private static readonly TimeSpan _reconnectMax = TimeSpan.FromSeconds(1);

    private readonly List<ElectionMember> _members = [];
    private readonly HashSet<Term> _termsWithCandidate = [];
    private readonly HashSet<Term> _termsWithLeader = [];
    private ElectionMember? _lostLeader;
    private ulong _requests;

    private ElectionRun(ulong seed, int members, TimeSpan delay, TimeSpan jitter, TextWriter? lines)
    {
        World = new SimulatedWorld(seed, lines);
        Network = new SimulatedNetwork(World)
        {
            Faults = NetworkFaults.None with { DelayMin = delay, DelayMax = delay + jitter, CutsNoticedPerMille = 0 },
        };
        var initial = new List<(string Name, IReadOnlyList<string> PeerUrls)>();
        for (var i = 1; i <= members; i++)
            initial.Add(("m" + i, ["http://m" + i + ":2380"]));
        foreach (var (name, _) in initial)
        {
            // Stagger the starts, because real processes do not tick in step.
            World.RunUntil(World.Now + World.Between(TimeSpan.Zero, _tick));
            _members.Add(new ElectionMember(this, BootstrapPlan.Found(initial, "elections", name)));
        }
    }

    internal SimulatedWorld World { get; }

    internal SimulatedNetwork Network { get; }

    private ElectionMember? Leader =>
        _members.Find(member =>
            member.Node.Status.IsLeader && _members.TrueForAll(other => other.Node.Status.Leader == member.Id)
        );

    /// <summary>Loses the leader the given number of times, and heals the cluster in between.</summary>
    public static ElectionFigures LoseLeaders(
        ulong seed,
        int members,
        TimeSpan delay,
        TimeSpan jitter,
        int times,
        LeaderLoss loss,
        TextWriter? lines = null
    )
    {
        var run = new ElectionRun(seed, members, delay, jitter, lines);
        var figures = new ElectionFigures();
        for (var i = 0; i < times && run.World.Failure is null; i++)
            run.LoseLeader(loss, figures);
        figures.Failure = run.World.Failure;
        return figures;
    }

    /// <summary>Runs a cluster without faults, and returns the number of needless elections.</summary>
    public static int Idle(ulong seed, int members, TimeSpan delay, TimeSpan jitter, TimeSpan span)
    {
        var run = new ElectionRun(seed, members, delay, jitter, lines: null);
        run.Until(() => run.Leader is not null);
        var before = run._termsWithCandidate.Count;
        run.World.RunUntil(run.World.Now + span);
        return run._termsWithCandidate.Count - before;
    }

    internal TimeSpan LaneDelay(string lane) =>
        lane == "log"
            ? World.Between(TimeSpan.FromMicroseconds(200), TimeSpan.FromMilliseconds(5))
            : World.Between(TimeSpan.FromMicroseconds(1), TimeSpan.FromMicroseconds(200));

    internal void OnTraced(ElectionMember member, in TraceEvent traced)
    {
        if (traced.Kind == TraceKind.BecameCandidate)
            _termsWithCandidate.Add(new Term(traced.A));
        else if (traced.Kind == TraceKind.BecameLeader)
            _termsWithLeader.Add(new Term(traced.A));
        if (
            traced.Kind
            is TraceKind.BecamePreCandidate
                or TraceKind.BecameCandidate
                or TraceKind.BecameLeader
                or TraceKind.BecameFollower
                or TraceKind.LeaderChanged
        )
            World.Note($"member {member.Id} {traced.Kind} {traced.A} {traced.B}");
    }

    private void LoseLeader(LeaderLoss loss, ElectionFigures figures)
    {
        Until(() => Leader is not null);
        World.RunUntil(World.Now + World.Between(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2)));
        if (Leader is not { } lost)
            return; // A needless election is in progress, so skip this measurement.
        var others = _members.Where(member => member != lost).ToList();
        var stoodFor = _termsWithCandidate.Count;
        var led = _termsWithLeader.Count;
        var start = World.Now;
        World.Note($"member {lost.Id} is lost");
        foreach (var other in others)
        {
            Network.Cut(other.Id, lost.Id);
            if (loss != LeaderLoss.OutOfReach)
                Network.Cut(lost.Id, other.Id);
            if (loss != LeaderLoss.CutOff)
                World.After(Network.Faults.DelayMin, () => FailToConnect(other, lost));
        }

        _lostLeader = lost;
        var client = others[World.Chance.Below(others.Count)];
        var asked = new List<RequestId>();
        AskAgain(client, asked, start);
        Until(() => others.Exists(static member => member.Node.Status.IsLeader));
        figures.WithoutLeader.Add(World.Now - start);
        Until(() => asked.Exists(client.IsDone));
        figures.UntilPut.Add(World.Now - start);
        asked.Clear();
        _lostLeader = null;
        figures.SplitVotes += _termsWithCandidate.Count - stoodFor - (_termsWithLeader.Count - led);
        Network.Heal();
    }

    private void FailToConnect(ElectionMember member, ElectionMember lost)
    {
        if (_lostLeader != lost)
            return;
        member.Process.Run(() => member.Node.OnUnreachable(lost.Id));
        World.After(World.Between(_reconnectMax / 2, _reconnectMax), () => FailToConnect(member, lost));
    }

    private void AskAgain(ElectionMember client, List<RequestId> asked, Instant start)
    {
        if (World.Now > start && asked.Count == 0)
            return;
        var request = new RequestId((client.Id.Value << 32) | ++_requests);
        asked.Add(request);
        client.Put(request);
        World.After(_putInterval, () => AskAgain(client, asked, start));
    }

    private void Until(Func<bool> condition)
    {
        if (World.Failure is null && !World.RunUntil(condition, _timeout))
            World.Fail("the members that are left elect nobody");
    }
}
