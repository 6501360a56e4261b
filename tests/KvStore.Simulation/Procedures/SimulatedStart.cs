using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Simulation;

/// <summary>
/// Simulates the start of a member that has no log. Like the server's EmptyStart, it queries the peers, so that
/// <see cref="StartRules"/> can decide whether the member founds a cluster, joins, waits or is refused.
/// </summary>
internal sealed class SimulatedStart(ProcedureRun run, InstalledMember member, BootstrapPlan plan)
{
    private static readonly TimeSpan _replaceAfter = TimeSpan.FromMilliseconds(400);

    private bool _hasSeenData;
    private Instant? _oldMemberSilentSince;

    private InitialState State =>
        (run.Directories!.IsAuto, plan.IsFounder) switch
        {
            (true, _) => InitialState.Auto,
            (_, true) => InitialState.New,
            _ => InitialState.Existing,
        };

    /// <summary>
    /// Asks for a report at each of the given peer addresses, and then at the addresses of all members that those
    /// reports list.
    /// </summary>
    public static List<AskedPeer> Survey(ProcedureRun run, Machine asker, IEnumerable<IReadOnlyList<string>> addresses)
    {
        var peers = new List<AskedPeer>();
        var asked = new HashSet<Machine> { asker };
        var open = new Queue<IReadOnlyList<string>>(addresses);
        while (open.TryDequeue(out var urls))
        {
            var machine = run.Machines.First(machine => machine.IsAt(urls));
            if (!asked.Add(machine))
                continue;
            var report = (run.CanTalk(asker, machine) ? machine.Member?.Report() : null) ?? new MemberReport();
            peers.Add(new AskedPeer(machine.Name, machine.PeerUrls, report));
            foreach (var listed in report.Members)
                open.Enqueue(listed.PeerUrls);
        }

        return peers;
    }

    /// <summary>
    /// Returns what this member reports to peers while it waits to start. With --initial-cluster-state=existing it does
    /// not listen yet, so the result is null.
    /// </summary>
    public MemberReport? Report()
    {
        if (State == InitialState.Existing)
            return null;
        return new MemberReport
        {
            Kind = Kind.Empty,
            Cluster = plan.IsFounder ? plan.Cluster.Value : 0,
            Member = plan.IsFounder ? plan.Self.Value : 0,
            AllowsFounding = true,
            HasSeenData = _hasSeenData,
        };
    }

    public StartDecision Decide()
    {
        var now = run.World.Now;
        var directory = new DirectoryFence(member.Data.Disk, run.Options);
        // For a member that was added later, assume that the operator keeps --initial-cluster equal to the current
        // member list.
        var listed = plan.IsFounder ? plan.Members : member.Cluster.Listed;
        var witnesses = (directory.StoredWithoutLog?.Witnesses ?? []).Select(static address => address.Split(','));
        var peers = Survey(run, member.Machine, [.. listed.Select(static other => other.PeerUrls), .. witnesses]);
        _hasSeenData |= peers.Exists(static peer => peer.Kind == Kind.HasData);
        var facts = new StartFacts
        {
            State = State,
            DataDirectory = run.Options.DataDirectory,
            Name = member.Machine.Name,
            PeerUrls = member.Machine.PeerUrls,
            Founding = plan.IsFounder ? plan : FoundingOfAdded(listed),
            AllowsFounding = true,
            ReplaceAfter = _replaceAfter,
            Peers = peers,
            HasSeenData = _hasSeenData,
            IsQuiet = true,
            OldMemberSilentFor = now - (_oldMemberSilentSince ?? now),
        };
        var decision = directory.Decide(facts);
        var isSilent = decision is StartDecision.Wait { IsOldMemberSilent: true };
        _oldMemberSilentSince = isSilent ? _oldMemberSilentSince ?? now : null;
        run.World.Sometimes($"state {State}: {decision.GetType().Name}");
        return decision;
    }

    private BootstrapPlan FoundingOfAdded(IReadOnlyCollection<Member> listed)
    {
        var machines = run.Machines.Where(machine =>
            machine == member.Machine || listed.Any(other => machine.IsAt(other.PeerUrls))
        );
        return NewClusters.PlanOf([.. machines], replicas: [], ProcedureRun.FirstToken, member.Machine);
    }
}
