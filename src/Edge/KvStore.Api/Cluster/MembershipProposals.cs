using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Proposes membership changes from any member. For the strict reconfiguration check, it first asks the leader which
/// members it can reach now. The member that got the call proposes the change itself, so it has applied the change when
/// it answers, even if the leader was removed.
/// </summary>
internal sealed class MembershipProposals(NodeCalls calls, ClusterProgress progress)
{
    /// <summary>Returns the response body or the error. The caller must already be authorized.</summary>
    public async ValueTask<Reply> ProposeAsync(GrpcCall call, MembershipRequest change)
    {
        if (!DependsOnHealth(change.Kind))
            return await calls.AskAsync(call, change).ConfigureAwait(false);
        var (active, error) = await progress.CallRollAsync(call.CancellationToken).ConfigureAwait(false);
        if (error is not null)
            return new Reply
            {
                Error =
                    error == EtcdErrors.Timeout && change.Kind != MembershipRequestKind.Remove
                        ? EtcdErrors.Unhealthy
                        : error,
            };
        return await calls.AskAsync(call, change with { Active = active }).ConfigureAwait(false);
    }

    private static bool DependsOnHealth(MembershipRequestKind kind) =>
        kind is MembershipRequestKind.AddVoter or MembershipRequestKind.AddLearner or MembershipRequestKind.Remove;
}
