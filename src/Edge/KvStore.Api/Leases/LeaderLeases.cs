using System.Runtime.InteropServices;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Peers;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Lease renewals and queries of the remaining time. Only the leader knows the time, so other members ask the leader. A
/// former leader never answers these requests itself (L3, L6).
/// </summary>
internal sealed class LeaderLeases
{
    public const string KeepAliveMethod = "lease/keepalive";
    public const string KeepAlivesMethod = "lease/keepalives";
    public const string TimeToLiveMethod = "lease/timetolive";

    private readonly NodeCalls _calls;
    private readonly LeaderCalls _leader;
    private readonly RenewalGroups _groups;
    private long _renewals;

    public LeaderLeases(NodeCalls calls, LeaderCalls leader, ApiOptions options)
    {
        _calls = calls;
        _leader = leader;
        _groups = new RenewalGroups(AskAsync, options);
    }

    /// <summary>Number of leases that this member renewed as leader.</summary>
    public long Renewals => Interlocked.Read(ref _renewals);

    /// <summary>
    /// Renews leases together with those of other streams, and appends their TTLs. It stops at the first lease that
    /// must be renewed alone, with <see cref="KeepAliveAsync"/>. Throws if no leader answers in time.
    /// </summary>
    public async ValueTask KeepAliveTogetherAsync(
        List<LeaseId> leases,
        Caller caller,
        List<long> ttls,
        CancellationToken cancellationToken
    )
    {
        var (answer, first) = _groups.Join(CollectionsMarshal.AsSpan(leases), caller);
        var all = await answer.WaitAsync(cancellationToken).ConfigureAwait(false);
        for (
            var i = first;
            i < Math.Min(first + leases.Count, all.Count) && all[i] != NodeRequest.KeepAlives.AskAlone;
            i++
        )
            ttls.Add(all[i]);
    }

    /// <summary>The reply's body is a LeaseKeepAliveResponse.</summary>
    public ValueTask<Reply> KeepAliveAsync(LeaseId lease, Caller caller, CancellationToken cancellationToken) =>
        _leader.AskAsync(
            KeepAliveMethod,
            new NodeRequest.KeepAlive(lease, caller),
            Encode,
            RenewAsync,
            cancellationToken
        );

    /// <summary>The reply's body is a LeaseTimeToLiveResponse.</summary>
    public ValueTask<Reply> TimeToLiveAsync(
        LeaseTimeToLiveRequest request,
        in Caller caller,
        CancellationToken cancellationToken
    ) =>
        _leader.AskAsync(
            TimeToLiveMethod,
            Question(request.ID, request.Keys, caller),
            static question => question.ToByteArray(),
            TimeToLiveAsync,
            cancellationToken
        );

    /// <summary>
    /// Answers as the leader if the caller is authorized. On another member the error is "not leader".
    /// </summary>
    public ValueTask<Reply> AnswerAsync(string method, ReadOnlyMemory<byte> request)
    {
        if (method == KeepAlivesMethod)
            return RenewAsync(
                new NodeRequest.KeepAlives([
                    .. LeaseQuestions.Parser.ParseFrom(request.Span).Questions.Select(RenewalOf),
                ])
            );
        var question = LeaseQuestion.Parser.ParseFrom(request.Span);
        return method == KeepAliveMethod ? RenewAsync(RenewalOf(question)) : TimeToLiveAsync(question);
    }

    private ValueTask<Reply> TimeToLiveAsync(LeaseQuestion question) =>
        _calls.AskAsync(
            call: null,
            new NodeRequest.TimeToLive(new LeaseId(question.Lease), question.Keys, CallerOf(question))
        );

    /// <summary>Returns the leader's TTLs. Empty if it refuses; the leases are then renewed one by one.</summary>
    private async Task<IReadOnlyList<long>> AskAsync(NodeRequest.KeepAlives group)
    {
        var reply = await _leader
            .AskAsync(KeepAlivesMethod, group, Encode, RenewAsync, CancellationToken.None)
            .ConfigureAwait(false);
        if (reply.Error == EtcdErrors.Timeout)
            throw EtcdErrors.Timeout.ToException();
        return reply.Error is null ? LeaseTtls.Parser.ParseFrom(reply.Body.Span).Ttls : [];
    }

    private async ValueTask<Reply> RenewAsync(NodeRequest.KeepAlives group)
    {
        var reply = await _calls.AskAsync(call: null, group).ConfigureAwait(false);
        if (reply.Error is null)
            Interlocked.Add(
                ref _renewals,
                LeaseTtls.Parser.ParseFrom(reply.Body.Span).Ttls.Count(static ttl => ttl > 0)
            );
        return reply;
    }

    private async ValueTask<Reply> RenewAsync(NodeRequest.KeepAlive renewal)
    {
        var reply = await _calls.AskAsync(call: null, renewal).ConfigureAwait(false);
        if (reply.Error is null && LeaseKeepAliveResponse.Parser.ParseFrom(reply.Body.Span).TTL > 0)
            Interlocked.Increment(ref _renewals);
        return reply;
    }

    private static byte[] Encode(NodeRequest.KeepAlive renewal) => Question(renewal).ToByteArray();

    private static byte[] Encode(NodeRequest.KeepAlives group) =>
        new LeaseQuestions { Questions = { group.Renewals.Select(Question) } }.ToByteArray();

    private static NodeRequest.KeepAlive RenewalOf(LeaseQuestion question) =>
        new(new LeaseId(question.Lease), CallerOf(question));

    private static LeaseQuestion Question(NodeRequest.KeepAlive renewal) =>
        Question(renewal.Lease.Value, withKeys: false, renewal.Caller);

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
