using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Promotes a learner. Only the leader knows the learner's progress, so other members forward the request.
/// </summary>
internal sealed class PromotionCalls(IKvNode node, NodeCalls calls, LeaderCalls leader)
{
    public const string Method = "member/promote";

    /// <summary>The body of a MemberPromoteResponse, or the error. The caller must be authorized already.</summary>
    public async ValueTask<Reply> PromoteAsync(MemberPromoteRequest request, CancellationToken cancellationToken)
    {
        var before = node.Status;
        var forwards = 0;
        var reply = await leader
            .AskAsync(Method, request, Forward, AnswerAsync, cancellationToken)
            .ConfigureAwait(false);
        var wasLearner = before.Members.Any(member => member.Id.Value == request.ID && member.IsLearner);
        if (
            reply.Error != EtcdErrors.MemberNotLearner
            || !wasLearner
            || (forwards <= 1 && node.Status.Term == before.Term)
        )
            return reply;

        // Report success: an earlier attempt promoted the member, but its reply was lost or its leader was replaced
        // (R16 in docs/internals/testing/failures.md).
        var read = await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false);
        var promoted = new MemberPromoteResponse
        {
            Members = { node.Status.Members.Select(static member => member.ToMessage()) },
        };
        return read.Error is null ? new Reply { Body = promoted.ToByteArray() } : read;

        byte[] Forward(MemberPromoteRequest question)
        {
            forwards++;
            return question.ToByteArray();
        }
    }

    /// <summary>Answers as the leader. On another member the error is "not leader".</summary>
    public ValueTask<Reply> AnswerAsync(MemberPromoteRequest request) =>
        calls.AskAsync(
            call: null,
            new MembershipRequest
            {
                Kind = MembershipRequestKind.Promote,
                Member = new MemberId(request.ID),
                PeerUrls = [],
            }
        );
}
