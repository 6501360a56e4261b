using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Promotes a learner. Only the leader knows how far the learner is, so other members ask the leader.</summary>
internal sealed class PromotionCalls(NodeCalls calls, LeaderCalls leader)
{
    public const string Method = "member/promote";

    /// <summary>The body of a MemberPromoteResponse, or the error. The caller must be authorized already.</summary>
    public ValueTask<Reply> PromoteAsync(MemberPromoteRequest request, CancellationToken cancellationToken) =>
        leader.AskAsync(Method, request, static request => request.ToByteArray(), AnswerAsync, cancellationToken);

    /// <summary>Answers as the leader. On another member the error is "not leader".</summary>
    public ValueTask<Reply> AnswerAsync(MemberPromoteRequest request) => calls.AskAsync(call: null, new MembershipRequest
    {
        Kind = MembershipRequestKind.Promote,
        Member = new MemberId(request.ID),
        PeerUrls = [],
    });
}
