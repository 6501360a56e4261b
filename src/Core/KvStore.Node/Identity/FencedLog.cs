using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Snapshots;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;
using static KvStore.Node.StartDecision;

namespace KvStore.Node;

/// <summary>
/// Decides whether the fence of a replayed log falls (ADR 0077): every witness answers, no peer objects, and no
/// election can lose an entry that the member may have acknowledged. One caller at a time.
/// </summary>
public sealed class FencedLog(Fence fence, Acquaintances known, NodeStatus status, string directory)
{
    /// <summary>
    /// How long the process waits while a peer objects or none agrees. Fenced members may be each other's witnesses, so
    /// their processes must overlap. This is enough for three members that are restarted after five seconds. It also
    /// keeps their restarts below the start limit of deploy/systemd/kvstore.service.
    /// </summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(3);

    private Instant? _inVainSince;

    /// <summary>What the member answers while it waits.</summary>
    public MemberReport Report { get; } = known.Report(status);

    /// <summary>The peer URLs of each peer to ask.</summary>
    public IEnumerable<IReadOnlyList<string>> Addresses =>
        status
            .Members.Where(member => member.Id != status.Self)
            .Select(static member => member.PeerUrls)
            .Concat(fence.Witnesses.Select(static address => address.Split(',')));

    public StartDecision Decide(IReadOnlyList<AskedPeer> peers, Instant now)
    {
        var others = peers.Where(peer => peer.Report.Cluster == Report.Cluster && peer.Report.Member != Report.Member);
        var agreeing = others.Where(peer => known.AgreesWith(peer.Report, status)).ToList();
        var reports = agreeing.Select(static peer => peer.Report).Append(Report).ToList();
        var members = reports.MaxBy(static report => report.Applied)!.Members;
        var reason = FenceReasons.Describe(fence, directory);
        if (status.Quarantine is not null || others.Except(agreeing).Any(peer => MayObject(peer, members)))
            return HasWaitedInVain(now) ? new Refuse(reason) : new Wait(reason);

        var missing = MissingWitnesses(members, agreeing);
        var voters = members.Where(static member => !member.IsLearner).Select(static member => member.Id);
        var ofVoters = reports.IntersectBy(voters, static report => report.Member).ToList();
        if (missing.Count == 0 && !MayLoseEntries(reports, ofVoters))
            return new Start(BootstrapPlan.Restart);

        if (agreeing.Count > 0)
            _inVainSince = null;
        var newest = new MemberId(reports.MaxBy(LastEntry)!.Member);
        var cause =
            missing.Count > 0 ? WaitReasons.SilentWitnesses(missing) : WaitReasons.NewerLog(status.NameOf(newest));
        return HasWaitedInVain(now) ? new Refuse(reason) : new Wait($"{cause}. Earlier: {reason}");
    }

    private bool HasWaitedInVain(Instant now)
    {
        _inVainSince ??= now;
        return now - _inVainSince >= _waitMax;
    }

    /// <summary>A peer that is not listed counts only while its own cluster may have a leader.</summary>
    private static bool MayObject(AskedPeer peer, IList<MemberRecord> members)
    {
        var mayHaveLeader = peer.Report.Identity is null or { HasLeader: true };
        var isListed = members.Any(member => member.Id == peer.Report.Member);
        return peer.MayHaveData && (isListed || mayHaveLeader);
    }

    private List<string> MissingWitnesses(IList<MemberRecord> members, List<AskedPeer> agreeing)
    {
        var answered = agreeing.Select(static peer => peer.Report.Member).Append(Report.Member);
        var missing = members
            .ExceptBy(answered, static member => member.Id)
            .Select(Member.Of)
            .Where(IsWitness)
            .Select(WaitReasons.NameOf);
        // A fence may have no witness at all: an older release stored no objector, and a lone voter has no other voter
        // to ask. Such a fence must not be lifted just because no witness is missing.
        var hasWitnesses = fence.Witnesses.Count > 0 || members.Count(static member => !member.IsLearner) > 1;
        if (fence.Kind == FenceKind.WrongLog && hasWitnesses && members.Any(member => member.Id == Report.Member))
            return [.. missing];
        // The cluster may have outgrown the member list, so the objector must answer even if it is not listed.
        var objectors = agreeing.Count > 0 ? fence.Witnesses : fence.Witnesses.DefaultIfEmpty("its former peers");
        return [.. missing, .. objectors.Except(agreeing.Select(static peer => peer.Address))];
    }

    /// <summary>A learner is a witness only if it has objected, or the fence does not say who has.</summary>
    private bool IsWitness(Member member) =>
        !member.IsLearner || fence.Witnesses.Count == 0 || fence.Witnesses.Contains(AskedPeer.AddressOf(member));

    /// <summary>True if this member is part of a majority that lacks an entry which may be acknowledged.</summary>
    private bool MayLoseEntries(List<MemberReport> reports, List<MemberReport> ofVoters)
    {
        // An entry may be acknowledged before its commit is on any disk. But if no log reaches what this member had
        // applied, all directories were set back, and their uncommitted entries were under way at that time.
        var areAllSetBack = reports.TrueForAll(report => report.LastIndex < fence.Applied);
        var needed = areAllSetBack ? reports.Max(LastCommitted) : reports.Max(LastEntry);
        var lacking = ofVoters.FindAll(voter => LastEntry(voter).CompareTo(needed) < 0);
        return lacking.Contains(Report) && lacking.Count > ofVoters.Count / 2;
    }

    private static (ulong Term, ulong Index) LastEntry(MemberReport report) => (report.LastTerm, report.LastIndex);

    private static (ulong Term, ulong Index) LastCommitted(MemberReport report) =>
        report.Identity?.Lineage is [.., var newest] ? (newest.Term, newest.Last) : default;
}
