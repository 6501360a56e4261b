using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Starts;

namespace KvStore.Simulation;

/// <summary>
/// Checks FENCE-1 and FENCE-2 while a story runs. It keeps its own account of who has objected to which directory, and
/// never reads a stored fence.
/// </summary>
internal sealed class FenceChecks(Story story)
{
    private readonly HashSet<(KvNode Leader, Term Term)> _leaderships = [];

    private SimulatedWorld World => story.World;

    public void OnElected(StoryMachine machine)
    {
        if (machine.Directory.IsFenced)
            World.Fail($"FENCE-1: {machine} leads with a fenced directory");
    }

    /// <summary>Finds out which log the member follows.</summary>
    public void OnTick(StoryMachine machine)
    {
        var status = machine.Node!.Status;
        if (!status.HasLeader || status.CommitTerm.Term != status.Term)
            return;
        if (story.LeaderOf(machine) is not { } leader)
            return;
        var log = LogLedBy(leader);
        machine.Directory.Log = log;
        log.Newest[status.Self] = machine.Directory;
        log.Committed = LogIndex.Max(log.Committed, status.CommitIndex);
    }

    public void OnHandshake(StoryMachine receiver, StoryMachine sender, PeerRefusal answer)
    {
        var (own, other) = (receiver.Directory, sender.Directory);
        var areOfOneLog = own.Log is not null && own.Log == other.Log && own.IsOwnAndNewest && other.IsOwnAndNewest;
        var refusesData = answer is PeerRefusal.WrongDirectory or PeerRefusal.OtherHistory or PeerRefusal.LeftBehind;
        if (areOfOneLog && refusesData)
            World.Fail($"FENCE-2: {receiver} refuses the own, newest directory of {sender}: {answer}");
    }

    /// <summary>A running member was fenced, by a peer's handshake or else by raft.</summary>
    public void OnFenced(StoryMachine machine, Machine? objector)
    {
        Fence(machine);
        if (objector is not null)
            machine.Directory.Objectors[objector] = story.At(objector).Directory.Member;
    }

    public void OnExit(StoryMachine machine)
    {
        // A member that has never run may fail to join, for example because its peers are down.
        if (machine.Directory is { IsFenced: false, Member.IsNone: false })
            MustNotBeOwnAndNewest(machine);
    }

    /// <summary>A process that is fenced, or is about to be, has asked its peers.</summary>
    public void OnSurvey(StoryMachine machine, StartDecision decision, IReadOnlyList<AskedPeer> peers)
    {
        var directory = machine.Directory;
        Fence(machine);
        if (IsEmptyAndReassigned(machine) && decision is StartDecision.Start)
            directory.Objectors.Clear();
        directory.RefusedFlags = machine.Flags;
        foreach (var peer in peers.Where(peer => Objects(peer.Report, machine)))
        {
            // The operator has decided against the members that a restore or a recovery has left behind.
            var objector = story.Datacenter.At(peer.Urls);
            if (!story.At(objector).Directory.IsLeftBehindBy(directory))
                directory.Objectors[objector] = new MemberId(peer.Report.Member);
        }

        if (decision is not StartDecision.Start)
            return;

        foreach (var (objector, member) in directory.Objectors)
        {
            var isRemoved = directory.Log?.History.Removed.Contains(member) == true;
            if (!isRemoved && WhyNoAgreement(story.At(objector), machine) is { } why)
                World.Fail($"FENCE-1: the fence of {machine} falls, although {objector.Name} has objected, and {why}");
        }

        MustKeepEachWrite(machine);
        World.Sometimes("a fence was lifted by the peers");
        directory.IsFenced = false;
        directory.Objectors.Clear();
    }

    public void OnTakingPart(StoryMachine machine)
    {
        if (machine.Directory.IsFenced)
            World.Fail($"FENCE-1: {machine} takes part with a fenced directory, and has asked no peer");
    }

    private TrueLog LogLedBy(StoryMachine leader)
    {
        var directory = leader.Directory;
        var status = leader.Node!.Status;
        var leadership = (leader.Node, status.Term);
        if (!_leaderships.Add(leadership))
            return directory.Log!;
        if (directory.Log is null)
            directory.Log = BeginHistory(directory, status);
        else if (status.CommitTerm.First <= directory.Log.Committed)
            directory.Log = new TrueLog(divergesFrom: directory.Log);
        return directory.Log;
    }

    private TrueLog BeginHistory(StoryDirectory directory, NodeStatus status) =>
        new(divergesFrom: null)
        {
            IsAccident = directory.IsMountPoint && status.Members.Count == 1,
            IsByOperator = directory.IsByOperator,
            Began = World.Now,
        };

    private void Fence(StoryMachine machine)
    {
        if (machine.Directory.IsFenced)
            return;
        World.Sometimes("a directory was fenced");
        MustNotBeOwnAndNewest(machine);
        machine.Directory.IsFenced = true;
    }

    private void MustNotBeOwnAndNewest(StoryMachine machine)
    {
        var directory = machine.Directory;
        var hasDiverged = story.Machines.Any(other => directory.MayHaveDivergedFrom(other.Directory));
        var isSuperseded = story.Machines.Any(other => directory.IsSupersededAt(other.Directory));
        if (directory.IsOwnAndNewest && !directory.IsRemoved && !hasDiverged && !isSuperseded)
            World.Fail($"FENCE-2: the own, newest directory of {machine} is refused");
    }

    /// <summary>
    /// True if an operator has changed the flags from joining to bootstrapping another list of members. The peers have
    /// objected to the joining member's ID, and a directory without a log has nothing else to object to.
    /// </summary>
    private static bool IsEmptyAndReassigned(StoryMachine machine) =>
        machine.Directory is { Member.IsNone: true, RefusedFlags: { State: InitialState.Existing } refused }
        && machine.Flags.State == InitialState.New
        && machine.Flags.Cluster.Cluster != refused.Cluster.Cluster;

    /// <summary>True if the report knows the machine's member with another directory, or with a longer log.</summary>
    private static bool Objects(MemberReport report, StoryMachine machine)
    {
        if (machine.Machine.Server!.Report()?.Identity is not { } own)
            return report.Met.Contains(machine.Flags.Cluster.Self.Value);
        var known = report.Identity?.Others.FirstOrDefault(other => other.Member == own.Member);
        if (known is not { Directory: not 0 })
            return false;
        return known.Directory != own.Directory || (report.History == own.History && known.Applied > own.LogEnd);
    }

    private static string? WhyNoAgreement(StoryMachine objector, StoryMachine machine)
    {
        if (objector.Machine.Server!.Report() is not { } report)
            return "is silent";
        if (Objects(report, machine))
            return "still objects";
        var hasOtherData =
            machine.Directory.Log is not null && !machine.Directory.SharesHistoryWith(objector.Directory);
        return hasOtherData ? "now runs on unrelated data" : null;
    }

    /// <summary>A freed member must not complete a majority that lacks a write which a voter of its log has.</summary>
    private void MustKeepEachWrite(StoryMachine machine)
    {
        var own = machine.Directory;
        var voters = story
            .Machines.Where(other => own.SharesHistoryWith(other.Directory) && !other.Directory.IsRemoved)
            .ToList();
        if (voters.Count == 0)
            return;
        var needed = voters.SelectMany(static voter => voter.Directory.Writes).Max(story.Client.RevisionOf);
        var lacking = voters.FindAll(voter => RevisionAtLogEnd(voter) < needed);
        if (lacking.Contains(machine) && lacking.Count > StoryStep.Machines / 2)
            World.Fail($"FENCE-1: the fence of {machine} falls, although a majority lacks revision {needed}");
    }

    private static Revision RevisionAtLogEnd(StoryMachine machine)
    {
        using var data = StoryOperator.TryOpen(machine.Directory);
        return data?.Revision ?? Revision.Zero;
    }
}
