using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Snapshots;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Sorts the answers of one survey by what they say about a fenced log. Immutable.</summary>
internal sealed class PeerOpinions
{
    private readonly Fence _fence;
    private readonly MemberReport _own;

    /// <summary>The reports of this member and of the peers that agree.</summary>
    private readonly List<MemberReport> _reports;

    /// <summary>The report with the newest member list.</summary>
    private readonly MemberReport _newest;

    public PeerOpinions(Fence fence, MemberReport own, IReadOnlyList<AskedPeer> peers, PeerJudge judge)
    {
        _fence = fence;
        _own = own;
        var others = peers
            .Where(peer => peer.Report.Cluster == own.Cluster && peer.Report.Member != own.Member)
            .ToList();
        Agreeing = others.FindAll(peer => judge.AgreesWith(peer.Report));
        _reports = [.. Agreeing.Select(static peer => peer.Report), own];
        _newest = _reports.MaxBy(static report => report.Applied)!;
        Objecting = [.. others.Except(Agreeing).Where(peer => peer.MayHaveData && !IsRemoved(peer.Report.Member))];
        Awaited = FindAwaited();
    }

    public List<AskedPeer> Agreeing { get; }

    /// <summary>The peers with data that do not agree, whether or not they are listed or have a leader.</summary>
    public List<AskedPeer> Objecting { get; }

    /// <summary>The names of the voters and earlier objectors that have not agreed.</summary>
    public List<string> Awaited { get; }

    /// <summary>
    /// The addresses of the peers that objected earlier. Any member may have, if the fence names none: raft's
    /// quarantine stores no objector, nor did 0.2.1812.
    /// </summary>
    public IEnumerable<string> EarlierObjectors =>
        _fence.Objectors.Count > 0
            ? _fence.Objectors
            : _newest.Members.Where(member => member.Id != _own.Member && member.PeerUrls.Count > 0).Select(AddressOf);

    public MemberId WithNewestLog => new(_reports.MaxBy(LastEntry)!.Member);

    /// <summary>
    /// True if this member is part of a majority that lacks an entry which may be acknowledged. Peers learn of each
    /// other's progress late, so a peer can hold such an entry without objecting.
    /// </summary>
    public bool MayLoseEntries()
    {
        // An entry may be acknowledged before its commit is on any disk. But if no log reaches what this member had
        // applied, all directories were set back, and their uncommitted entries were under way at that time.
        var areAllSetBack = _reports.TrueForAll(report => report.LastIndex < _fence.Applied);
        var needed = areAllSetBack ? _reports.Max(LastCommitted) : _reports.Max(LastEntry);
        var voters = _newest.Members.Where(static member => !member.IsLearner).Select(static member => member.Id);
        var ofVoters = _reports.IntersectBy(voters, static report => report.Member).ToList();
        var lacking = ofVoters.FindAll(voter => LastEntry(voter).CompareTo(needed) < 0);
        return lacking.Contains(_own) && lacking.Count > ofVoters.Count / 2;
    }

    private List<string> FindAwaited()
    {
        var voters = _newest.Members.Where(member => !member.IsLearner && !HasAgreed(member.Id)).Select(AddressOf);
        var objectors = EarlierObjectors.Where(address => !IsObjectionSettled(address));
        var awaited = voters.Union(objectors).Select(NameAt).ToList();
        // A lone member whose fence names no objector has nobody to ask, and that is no agreement.
        return awaited.Count == 0 && Agreeing.Count == 0 ? ["its former peers"] : awaited;
    }

    /// <summary>The objector agrees, at its address or at a new one, or an operator has removed it.</summary>
    private bool IsObjectionSettled(string address)
    {
        if (Agreeing.Exists(peer => peer.Address == address))
            return true;
        var objector = _newest.Members.Concat(_own.Members).FirstOrDefault(member => AddressOf(member) == address);
        return objector is not null && (HasAgreed(objector.Id) || IsRemoved(objector.Id));
    }

    private bool HasAgreed(ulong member) => _reports.Exists(report => report.Member == member);

    private bool IsRemoved(ulong member) => _newest.Removed.Contains(member);

    private string NameAt(string address) =>
        _newest.Members.FirstOrDefault(member => AddressOf(member) == address) is { } listed
            ? WaitReasons.NameOf(Member.Of(listed))
            : address;

    private static string AddressOf(MemberRecord member) => AskedPeer.AddressOf(Member.Of(member));

    private static (ulong Term, ulong Index) LastEntry(MemberReport report) => (report.LastTerm, report.LastIndex);

    private static (ulong Term, ulong Index) LastCommitted(MemberReport report) =>
        report.Identity?.Lineage is [.., var newest] ? (newest.Term, newest.Last) : default;
}
