using KvStore.Node;

namespace KvStore.Simulation;

/// <summary>
/// Plays one <see cref="StoryPlot"/> on three machines, with a sound network and sound disks. The seed decides only the
/// timing, so stories that begin with the same steps begin with the same events.
/// </summary>
public sealed class Story
{
    /// <summary>Long enough for a restart, an election, and a handshake with each peer.</summary>
    private static readonly TimeSpan _stepTime = TimeSpan.FromSeconds(4);

    /// <summary>A member that needs no peer leads within this time, usually before a peer has dialled it.</summary>
    private static readonly TimeSpan _startTime = TimeSpan.FromMilliseconds(10);

    /// <summary>A member that does not serve within this time never will. A join gives up after ten seconds.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(12);

    private Story(ulong seed, TextWriter? lines)
    {
        World = new SimulatedWorld(seed, lines);
        var machines = Enumerable.Range(1, StoryStep.Machines).Select(static number => new Machine(number)).ToList();
        Datacenter = new Datacenter(new SimulatedNetwork(World), machines, static (_, _) => true);
        Machines = machines.ConvertAll(machine => new StoryMachine(this, machine));
        Client = new StoryClient(World);
        Operator = new StoryOperator(this);
        Checks = new FenceChecks(this);
    }

    /// <summary>
    /// The usual election timeout with fewer ticks, and small buffers, because a search plays many stories.
    /// </summary>
    internal static NodeOptions Options { get; } =
        new()
        {
            DataDirectory = "/data",
            TickInterval = TimeSpan.FromMilliseconds(250),
            ElectionTicks = 4,
            Wal = new Wal.WalOptions { SegmentBytes = 8192, BufferBytesMax = 4096 },
            LogChunkEntriesMax = 64,
            SnapshotChunkBytes = 8192,
            Mvcc = new Mvcc.MvccOptions { EventBlockBytes = 1024, FrequentPairsMax = 16 },
        };

    internal SimulatedWorld World { get; }

    internal Datacenter Datacenter { get; }

    internal IReadOnlyList<StoryMachine> Machines { get; }

    internal StoryClient Client { get; }

    internal StoryOperator Operator { get; }

    internal FenceChecks Checks { get; }

    internal DateTimeOffset Date => new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero).AddTicks(World.Now.Ticks);

    public static StoryResult Play(StoryPlot plot, ulong seed, TextWriter? lines = null)
    {
        var story = new Story(seed, lines);
        story.SetUp(plot.HasGrown);
        foreach (var step in plot.Steps.TakeWhile(_ => story.World.Failure is null))
            story.Play(step);
        var next = StoryStep.All.Where(story.Operator.CanDo).ToList();
        story.End();
        return new StoryResult(plot, story.World.Failure, next, story.World.Reached);
    }

    internal static InitialFlags FlagsOf(StoryMachine own, InitialState state, IEnumerable<Machine> listed) =>
        new(state, NewClusters.PlanOf([.. listed], replicas: [], ProcedureRun.FirstToken, own.Machine));

    internal DataDirectory EmptyData() => DataDirectory.Empty(World.Chance, Options);

    internal StoryMachine At(Machine machine) => Machines.First(other => other.Machine == machine);

    /// <summary>The machine that leads the member's term now, or null.</summary>
    internal StoryMachine? LeaderOf(StoryMachine machine)
    {
        var status = machine.Node!.Status;
        var leader = status.IsLeader
            ? machine.Machine.Server
            : machine.Machine.Server!.Streams!.ServerAt(status.Leader);
        var leads = leader?.Node!.Status is { IsLeader: true } own && own.CommitTerm.Term == status.Term;
        return leads ? At(leader!.Machine) : null;
    }

    /// <summary>Lets time pass until the attempt succeeds. Returns false if it never does.</summary>
    internal bool TryUntil(Func<bool> attempt)
    {
        for (var end = World.Now + _patience; World.Now < end && World.Failure is null; Wait(Options.TickInterval))
        {
            if (attempt())
                return true;
        }

        return false;
    }

    private void SetUp(bool hasGrown)
    {
        var first = Machines[0];
        var founders = hasGrown ? [first] : Machines;
        foreach (var founder in founders)
        {
            founder.Flags = FlagsOf(founder, InitialState.New, founders.Select(static other => other.Machine));
            founder.SwitchOn();
        }

        MustServe(first);
        if (hasGrown)
            Operator.Copy(first, StoryAction.RevertToLoneCopy);
        foreach (var added in Machines.Except(founders))
        {
            Operator.Do(StoryAction.RemoveAndAdd, added);
            MustServe(added);
        }

        TryUntil(() => Machines.All(static machine => machine.Machine.Server!.Gate!.History != 0));
        WriteToEach();
        foreach (var machine in Machines)
            Operator.Copy(machine, StoryAction.RevertToCommonCopy);
        WriteToEach();
        LetPeersLearn();
    }

    /// <summary>
    /// Does at once what takes ten seconds: each member learns and stores how far its peers have applied.
    /// </summary>
    private void LetPeersLearn()
    {
        foreach (var machine in Datacenter.Machines)
            machine.Server!.Streams!.ProbeAll();
        Wait(Options.TickInterval);
        foreach (var machine in Datacenter.Machines)
            machine.Server!.Gate!.Save();
    }

    private void Play(StoryStep step)
    {
        if (!Operator.CanDo(step))
        {
            World.Fail($"the step \"{step}\" is not possible here");
            return;
        }

        Operator.Do(step);
        Wait(_startTime);
        WriteToEach();
        Wait(_stepTime);
        foreach (var machine in Machines)
        {
            Client.Read(machine);
            if (machine.HasLeader)
                Operator.Copy(machine, StoryAction.RevertOneStep);
            else
                Operator.ForgetCopy(machine, StoryAction.RevertOneStep);
        }

        WriteToEach();
    }

    private void End()
    {
        // A joining member says why it fails only when it gives up.
        TryUntil(() =>
            Machines.All(static machine => machine is not { IsOn: true, Node: null, Directory.Refusal: null })
        );
        foreach (var machine in Machines.Where(IsInSoundMajority))
            MustServe(machine);
        if (World.Failure is null)
            new WayOut(this).Check();
    }

    /// <summary>
    /// True if most voters of the member's log, and this member, run on their own, newest directories.
    /// </summary>
    private bool IsInSoundMajority(StoryMachine machine)
    {
        var log = machine.Directory.Log;
        if (log is null || Machines.Any(other => machine.Directory.MayHaveDivergedFrom(other.Directory)))
            return false;
        var running = Machines.Where(other => other.IsOn && other.Directory.Log == log);
        var sound = running
            .Where(static other => other.Directory is { IsOwnAndNewest: true, IsRemoved: false, IsFenced: false })
            .ToList();
        return sound.Contains(machine) && sound.Count > StoryStep.Machines / 2;
    }

    private void MustServe(StoryMachine machine)
    {
        if (
            !TryUntil(() =>
                machine is { Node.Status.IsVoter: true, Directory.Log: not null } && Client.TryWrite(machine)
            )
        )
            World.Fail($"FENCE-2: {machine} does not serve, although its majority has its own, newest directories");
    }

    private void WriteToEach()
    {
        foreach (var machine in Machines)
            Client.TryWrite(machine);
        // The followers learn of the last commit a moment later.
        Wait(_startTime);
        foreach (var machine in Machines.Where(static machine => machine.Node is not null))
        {
            Checks.OnTick(machine);
            Client.Read(machine);
        }
    }

    private void Wait(TimeSpan time) => World.RunUntil(World.Now + time);
}

/// <param name="Plot">What was played.</param>
/// <param name="Failure">The first broken rule, or null.</param>
/// <param name="Next">The steps with which the story can go on.</param>
/// <param name="Reached">How often each rare case occurred.</param>
public sealed record StoryResult(
    StoryPlot Plot,
    string? Failure,
    IReadOnlyList<StoryStep> Next,
    IReadOnlyDictionary<string, long> Reached
);
