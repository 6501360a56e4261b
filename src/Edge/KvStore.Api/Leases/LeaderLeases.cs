using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Peers;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Lease renewals and queries of the remaining time. Only the leader knows the time, so other members ask the leader. A former leader never
/// answers these requests itself (L3, L6).
/// </summary>
internal sealed class LeaderLeases(NodeCalls calls, LeaderCalls leader)
{
    public const string KeepAliveMethod = "lease/keepalive";
    public const string TimeToLiveMethod = "lease/timetolive";

    private long _renewals;

    /// <summary>Number of leases that this member renewed as leader.</summary>
    public long Renewals => Interlocked.Read(ref _renewals);

    /// <summary>The body of a LeaseKeepAliveResponse, or the error.</summary>
    public ValueTask<Reply> KeepAliveAsync(LeaseId lease, Caller caller, CancellationToken cancellationToken) =>
        leader.AskAsync(KeepAliveMethod, new NodeRequest.KeepAlive(lease, caller), Encode, RenewAsync, cancellationToken);

    /// <summary>The body of a LeaseTimeToLiveResponse, or the error.</summary>
    public ValueTask<Reply> TimeToLiveAsync(LeaseTimeToLiveRequest request, in Caller caller, CancellationToken cancellationToken) =>
        leader.AskAsync(TimeToLiveMethod, Question(request.ID, request.Keys, caller), static question => question.ToByteArray(), TimeToLiveAsync, cancellationToken);

    /// <summary>Answers as the leader if the caller is authorized. On another member the error is "not leader".</summary>
    public ValueTask<Reply> AnswerAsync(string method, ReadOnlyMemory<byte> request)
    {
        var question = LeaseQuestion.Parser.ParseFrom(request.Span);
        return method == KeepAliveMethod ? RenewAsync(question) : TimeToLiveAsync(question);
    }

    private ValueTask<Reply> TimeToLiveAsync(LeaseQuestion question) =>
        calls.AskAsync(call: null, new NodeRequest.TimeToLive(new LeaseId(question.Lease), question.Keys, CallerOf(question)));

    private ValueTask<Reply> RenewAsync(LeaseQuestion question) => RenewAsync(new NodeRequest.KeepAlive(new LeaseId(question.Lease), CallerOf(question)));

    private async ValueTask<Reply> RenewAsync(NodeRequest.KeepAlive renewal)
    {
        var reply = await calls.AskAsync(call: null, renewal).ConfigureAwait(false);
        if (reply.Error is null && LeaseKeepAliveResponse.Parser.ParseFrom(reply.Body.Span).TTL > 0)
            Interlocked.Increment(ref _renewals);
        return reply;
    }

    private static byte[] Encode(NodeRequest.KeepAlive renewal) => Question(renewal.Lease.Value, withKeys: false, renewal.Caller).ToByteArray();

    private static Caller CallerOf(LeaseQuestion question) =>
        question.Caller is { } known ? new Caller(known.User, new AuthRevision(known.AuthRevision)) : Caller.None;

    private static LeaseQuestion Question(long lease, bool withKeys, in Caller caller)
    {
        var question = new LeaseQuestion { Lease = lease, Keys = withKeys };
        if (!caller.IsNone)
            question.Caller = new Protocol.Commands.Caller { User = caller.User, AuthRevision = caller.Revision.Value };
        return question;
    }
}
