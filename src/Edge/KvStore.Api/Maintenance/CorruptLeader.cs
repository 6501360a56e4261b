using KvStore.Node;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Api;

/// <summary>
/// Moves leadership away from a member that the CORRUPT alarm names, or whose store is damaged. Such a leader sends no
/// snapshots, so no member could join or catch up from far behind. Not thread-safe.
/// </summary>
public sealed class CorruptLeader(IKvNode node, NodeCalls calls)
{
    private Task _transfer = Task.CompletedTask;

    /// <summary>Call this once per tick. A transfer that fails is tried again.</summary>
    public void OnTick()
    {
        var status = node.Status;
        var applied = node.Applied;
        if (!status.IsLeader || !_transfer.IsCompleted)
            return;
        // All members may be damaged, so a damaged leader stays until some member needs its snapshot.
        var blocksMember = status.CatchUpReports.Any(static report => report.Problem == CatchUpProblem.LeaderDamaged);
        var isCorrupt = applied.IsNamedCorrupt(status.Self);
        if (!isCorrupt && !(blocksMember && node.Damage is not null))
            return;
        var successor = status
            .Peers.Where(peer =>
                peer is { IsLearner: false, RecentlyActive: true } && !applied.IsNamedCorrupt(peer.Member)
            )
            // A voter that is slow or outvoted would hand the leadership back to a leader that is only damaged.
            .Where(peer => isCorrupt || peer is { Health: MemberHealth.Healthy, State: ReplicationState.Replicate })
            .OrderByDescending(peer => peer.Match.Value)
            .Select(peer => peer.Member)
            .FirstOrDefault();
        if (successor != MemberId.None)
            _transfer = calls.AskAsync(call: null, new NodeRequest.TransferLeadership(successor)).AsTask();
    }
}
