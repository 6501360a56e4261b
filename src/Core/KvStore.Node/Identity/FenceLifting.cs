using System.Linq;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;

namespace KvStore.Node;

/// <summary>
/// The one place that decides whether a stored fence is lifted (FENCE-1 in FENCES.md). A start asks at each of its
/// stages, with the evidence that it has by then. Pure.
/// </summary>
public static class FenceLifting
{
    /// <summary>Returns <paramref name="stored"/> if it still holds, or else null.</summary>
    public static Fence? Remaining(Fence? stored, FenceEvidence evidence)
    {
        if (stored is null)
            return null;
        var isLifted = HasOperatorDecided(stored, evidence) || HavePeersAgreed(stored, evidence);
        return isLifted ? null : stored;
    }

    /// <summary>
    /// Whether the fence of a directory without a log applies to this plan. False if the member was added again under a
    /// new ID, or its flags now describe another cluster.
    /// </summary>
    internal static bool Concerns(Fence fence, BootstrapPlan plan) =>
        fence.Member == plan.Self.Value || (plan.IsFounder && fence.Cluster == plan.Cluster.Value);

    /// <summary>True if an operator has chosen this data, or has changed what was refused.</summary>
    private static bool HasOperatorDecided(Fence fence, FenceEvidence evidence) =>
        evidence switch
        {
            FenceEvidence.NoLog start when !Concerns(fence, start.Plan) => true,
            // A fence without a member only forbids founding, and the member now joins a cluster that exists.
            FenceEvidence.NoLog start => fence.Member == 0 && start.ClusterExists,
            FenceEvidence.OpenedLog { IsForced: true } => true,
            // With --wal-dir, the right log can be put back into a fenced directory.
            FenceEvidence.OpenedLog log => fence.LogEnd != 0 && log.End.Value >= fence.LogEnd,
            FenceEvidence.Owner owner => owner.IsAtOwnAddress || owner.Name != fence.Name,
            // The restore has given up the former cluster. The fence only keeps the two from running side by side.
            FenceEvidence.Survey { IsLoneRestore: true, Peers.Objecting: [] } => fence
                is { Kind: FenceKind.WrongLog, Objectors.Count: > 0 },
            _ => false,
        };

    /// <summary>Silence is no agreement, because a silent peer may be the only one that knows the truth.</summary>
    private static bool HavePeersAgreed(Fence fence, FenceEvidence evidence)
    {
        switch (evidence)
        {
            case FenceEvidence.NoLog start:
                var answering = start.Peers.Where(static peer => peer.Kind != MemberReport.Types.Kind.Silent);
                return !fence.Objectors.Except(answering.Select(static peer => peer.Address)).Any();
            case FenceEvidence.Survey { Peers: var peers }:
                return peers.Objecting.Count == 0 && peers.Awaited.Count == 0 && !peers.MayLoseEntries();
            default:
                return false;
        }
    }
}
