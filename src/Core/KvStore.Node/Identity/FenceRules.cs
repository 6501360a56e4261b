using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.StateMachine;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Node;

/// <summary>
/// Decides whether a starting process must be fenced (FENCES.md). If a rule raises no fence now, it returns what
/// <see cref="FenceLifting"/> leaves of the stored one. Pure.
/// </summary>
/// <remarks>
/// A peer that does not answer never causes a fence, because founding members start one by one, as in etcd.
/// </remarks>
public static class FenceRules
{
    /// <summary>
    /// Judges the plan of a member without data, for <see cref="StartRules"/>. Returns <paramref name="stored"/> itself
    /// if no peer objects now, but an objector of that fence has not answered.
    /// </summary>
    public static Fence? OfEmpty(StartFacts start, BootstrapPlan plan, Fence? stored)
    {
        var peers = start.Peers;
        var earlier = stored is not null && FenceLifting.Concerns(stored, plan) ? stored : new Fence();
        Fence Raise(string reason, ulong member, IEnumerable<AskedPeer> objectors) =>
            new()
            {
                Kind = FenceKind.DataIsGone,
                Reason = reason,
                Member = member,
                Cluster = start.Founding?.Cluster.Value ?? 0,
                Objectors = { earlier.Objectors.Union(objectors.Select(static peer => peer.Address)) },
            };

        // Any member may hold writes that this ID has acknowledged (C8), so all count as objectors.
        if (peers.Any(peer => peer.KnowsThatItRan(plan.Self)))
            return Raise(FenceReasons.DataIsGone(plan.Self, start.DataDirectory), plan.Self.Value, peers);

        var etcd = peers.Where(static peer => peer.Kind == Kind.Etcd).ToList();
        if (etcd.Count > 0)
            return Raise(FenceReasons.EtcdRuns(etcd[0], start.DataDirectory), earlier.Member, etcd);

        // A member that has never run may join its existing cluster, even if another cluster answers at one address.
        var withData = peers.Where(HasData).ToList();
        var clusterExists = !plan.IsFounder || withData.Exists(peer => peer.Report.Cluster == plan.Cluster.Value);
        if (!clusterExists && withData.Count > 0)
        {
            var fence = Raise(FenceReasons.OtherCluster(withData[0], plan.Cluster), earlier.Member, withData);
            fence.Kind = FenceKind.OtherCluster;
            return fence;
        }

        return FenceLifting.Remaining(stored, new FenceEvidence.NoLog(plan, peers, clusterExists));
    }

    /// <summary>
    /// True if enough of the log is replayed for <see cref="MayBeForeign"/>. If the member list already matches the
    /// flags, the start does not wait for the rest, because the cluster may need this member's vote. It does wait if
    /// the address has changed and the list has only this member so far.
    /// </summary>
    public static bool KnowsOwner(NodeStatus status, OwnFlags flags)
    {
        if (status.HasReplayed)
            return true;
        // A replay that has listed only the owner so far would let a clone pass as the only member.
        var hasMoved = status.Members.Count > 1 && HasOnlyMoved(status, flags);
        return status.Find(status.Self) is { } owner && (flags.IsAt(owner) || hasMoved);
    }

    /// <summary>
    /// True if the process is not at the address of the directory's member, so that <see cref="OfOwner"/> must decide.
    /// As in etcd, a new name alone is no reason, and the only member of a cluster may change name and address.
    /// </summary>
    public static bool MayBeForeign(NodeStatus status, OwnFlags flags) =>
        status.Members.Count > 1 && status.Find(status.Self) is { } owner && !flags.IsAt(owner);

    /// <summary>True if the process has the name of the directory's member, and its flags describe no member.</summary>
    public static bool HasOnlyMoved(NodeStatus status, OwnFlags flags) =>
        status.Find(status.Self)?.Name == flags.Name && !status.Members.Any(flags.Describes);

    /// <summary>Tells a swapped or cloned directory from a member that was renamed and moved on purpose.</summary>
    public static Fence? OfOwner(NodeStatus status, OwnFlags flags, IReadOnlyList<AskedPeer> peers, Fence? stored)
    {
        Fence? Remaining(bool isAtOwnAddress) =>
            FenceLifting.Remaining(stored, new FenceEvidence.Owner(flags.Name, isAtOwnAddress));

        if (!MayBeForeign(status, flags))
            return Remaining(isAtOwnAddress: true);
        Fence Raise(string reason) =>
            new()
            {
                Kind = FenceKind.OtherOwner,
                Reason = reason,
                Name = flags.Name,
            };

        var owner = status.Find(status.Self)!;
        var ofCluster = peers.Where(peer => peer.HasLog && peer.Report.Cluster == status.Cluster.Value).ToList();
        // The cluster may have given the address to this member while it was down.
        var newest = ofCluster.MaxBy(static peer => peer.Report.Applied)?.Report;
        var members =
            newest?.Applied > status.AppliedIndex.Value ? [.. newest.Members.Select(Member.Of)] : status.Members;
        if (members.Any(member => member.Id == owner.Id && flags.IsAt(member)))
            return Remaining(isAtOwnAddress: true);
        if (members.FirstOrDefault(flags.Describes) is { } described)
            return Raise(FenceReasons.Swapped(owner, described.Id, flags.Name));
        if (ofCluster.Find(peer => peer.Report.Member == owner.Id.Value) is { } original)
            return Raise(FenceReasons.Cloned(owner, original));
        return Remaining(isAtOwnAddress: false);
    }

    /// <summary>
    /// Returns a removal's fence if the peers' reports show that this fenced member was removed. A fenced member opens
    /// no stream to its peers, so it cannot learn that in the usual way.
    /// </summary>
    public static Fence? OfRemoved(Introduction own, IReadOnlyList<AskedPeer> peers) =>
        IsRemoved(new MemberId(own.Member), own.History, peers) ? NewRemoval() : null;

    internal static Fence NewRemoval() => new() { Kind = FenceKind.Removed, Reason = FenceReasons.Removed };

    /// <summary>
    /// True if a peer has removed the member, and none still lists it. Only the directory's own history counts, unless
    /// <paramref name="history"/> is 0: a peer that has gone on alone may lack the member's writes.
    /// </summary>
    internal static bool IsRemoved(MemberId member, ulong history, IReadOnlyList<AskedPeer> peers)
    {
        var own = peers.Where(peer => history == 0 || peer.Report.History == history).ToList();
        var isListed = own.SelectMany(static peer => peer.Report.Members).Any(record => record.Id == member.Value);
        return !isListed && own.Exists(peer => peer.Report.Removed.Contains(member.Value));
    }

    /// <summary>Published client URLs show that the cluster has had a leader.</summary>
    private static bool HasData(AskedPeer peer) =>
        peer.Kind == Kind.HasData || peer.Report.Members.Any(static member => member.ClientUrls.Count > 0);
}

/// <summary>Who a process is according to --name and --initial-advertise-peer-urls.</summary>
public sealed record OwnFlags(string Name, IReadOnlyList<string> PeerUrls)
{
    public bool IsAt(Member member) => member.PeerUrls.Intersect(PeerUrls, StringComparer.Ordinal).Any();

    /// <summary>An added member has no name until it has started.</summary>
    public bool Describes(Member member) => IsAt(member) && (member.Name == Name || !member.IsStarted);
}
