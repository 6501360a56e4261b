using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Memberships;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// How far each member has replicated the log. Only the leader knows it, so other members ask the leader.
/// </summary>
internal sealed class ClusterProgress(IKvNode node, NodeCalls calls, LeaderCalls leader)
{
    public const string Method = "member/progress";

    /// <summary>
    /// Asks the leader for a ProgressResponse without a header. The caller must already be authorized.
    /// </summary>
    public ValueTask<Reply> AskAsync(CancellationToken cancellationToken) =>
        leader.AskAsync(Method, question: false, Encode, AnswerAsync, cancellationToken);

    /// <summary>
    /// The members that answer the leader at this moment, or the error. If a member does not answer, this takes up to
    /// an election timeout.
    /// </summary>
    public async ValueTask<(IReadOnlySet<MemberId> Members, EtcdError? Error)> CallRollAsync(
        CancellationToken cancellationToken
    )
    {
        var asked = await leader
            .AskAsync(Method, question: true, Encode, AnswerAsync, cancellationToken)
            .ConfigureAwait(false);
        var progress = ProgressResponse.Parser.ParseFrom(asked.Body.Span);
        var active = progress.Members.Where(static one => one.Active).Select(static one => new MemberId(one.Member.ID));
        return (active.ToHashSet(), asked.Error);
    }

    public ValueTask<Reply> AnswerAsync(ReadOnlyMemory<byte> request) => AnswerAsync(!request.IsEmpty);

    /// <summary>
    /// A nonempty request makes the leader check which members answer it right now (a roll call).
    /// </summary>
    private static byte[] Encode(bool callsRoll) => callsRoll ? [1] : [];

    /// <summary>
    /// Answers as the leader, after a majority has confirmed that this member still leads. On another member the error
    /// is "not leader".
    /// </summary>
    private async ValueTask<Reply> AnswerAsync(bool callsRoll)
    {
        var roll = callsRoll ? new RollCall() : null;
        var confirmed = roll is null
            ? await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false)
            : await calls.AskAsync(call: null, new NodeRequest.CallRoll(roll)).ConfigureAwait(false);
        if (confirmed.Error is not null)
            return confirmed;
        var status = node.Status;
        // A removed leader keeps leading until the other members know of the removal. It must not report that removal
        // before they do (RAFT-16).
        if (!status.IsLeader || status.IsRemoved)
            return new Reply { Error = EtcdErrors.NotLeader };
        var response = new ProgressResponse { LastIndex = status.CommitIndex.Value };
        response.Removed.AddRange(status.RemovedMembers.Select(static removed => removed.Value));
        foreach (var info in status.Members)
        {
            var peer = status.Peers.FirstOrDefault(other => other.Member == info.Id);
            var behind = status.CatchingUp.FirstOrDefault(report => report.Member == info.Id);
            response.Members.Add(
                Of(
                    info,
                    peer,
                    behind,
                    isActive: info.Id == status.Self || (roll?.Answering.Contains(info.Id) ?? peer.RecentlyActive)
                )
            );
        }

        return new Reply { Body = response.ToByteArray() };
    }

    private static MemberProgress Of(Member info, in PeerStatus peer, CatchUp? behind, bool isActive) =>
        new()
        {
            Member = info.ToMessage(),
            AutoPromote = info.AutoPromote,
            Replaces = info.Replaces.Value,
            Changing = info.Stage != MemberStage.Settled,
            Active = isActive,
            MatchIndex = peer.Match.Value,
            CatchingUp = behind is null ? "" : CatchUpLine.Of(CatchUpLine.ReportOf(behind)),
            CatchUp = behind is null ? null : CatchUpLine.ReportOf(behind),
        };
}
