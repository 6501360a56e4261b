using Grpc.Core;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Health;
using KvStore.Protocol.Lock;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Client.Tests;

/// <summary>The answers of a <see cref="ScriptedMember"/> that has a leader, or is cut off from its peers.</summary>
internal sealed class LeaderScript
{
    public static readonly GrpcStatus NoLeader = new(StatusCode.Unavailable, "etcdserver: no leader");

    private int _served;
    private int _refused;
    private int _renewals;
    private int _logins;

    public bool HasLeader { get; set; }

    public GrpcStatus Refusal { get; set; } = NoLeader;

    public bool HoldsReads { get; set; }

    /// <summary>If set, calls that pass the fake member's check for a leader then fail with this status.</summary>
    public GrpcStatus? Failure { get; set; }

    public int Served => Volatile.Read(ref _served);

    public int Refused => Volatile.Read(ref _refused);

    /// <summary>
    /// The number of lease keep-alive streams that the fake member has received, including those that it refused.
    /// </summary>
    public int Renewals => Volatile.Read(ref _renewals);

    /// <summary>The number of logins that the fake member has received, including those that it refused.</summary>
    public int Logins => Volatile.Read(ref _logins);

    public void Script(ServerServiceDefinition.Builder service) =>
        service
            .Unary(ScriptedMember.Put, (_, call) => Serve(call, new PutResponse { Header = new() }))
            .Unary(ScriptedMember.Txn, (_, call) => Serve(call, new TxnResponse { Header = new() }))
            .Unary(ScriptedMember.MemberLock, (_, call) => Serve(call, new LockResponse()))
            .Unary(ScriptedMember.HealthCheck, (_, call) => Admit(call, new HealthCheckResponse()))
            .Unary(ScriptedMember.MemberList, (_, call) => Admit(call, new MemberListResponse()))
            .Unary(ScriptedMember.Authenticate, (_, call) => LogIn(call))
            .Duplex(ScriptedMember.KeepAlive, (_, answers, call) => RenewAsync(answers, call))
            .AddMethod(ScriptedMember.Range, new UnaryServerMethod<RangeRequest, RangeResponse>(RangeAsync));

    private AuthenticateResponse LogIn(ServerCallContext call)
    {
        Interlocked.Increment(ref _logins);
        return Serve(call, new AuthenticateResponse { Token = "token" });
    }

    private Task RenewAsync(IServerStreamWriter<LeaseKeepAliveResponse> answers, ServerCallContext call)
    {
        Interlocked.Increment(ref _renewals);
        var answer = Serve(call, new LeaseKeepAliveResponse { ID = 1, TTL = 60 });
        return answers.WriteAsync(answer, call.CancellationToken);
    }

    private Task<RangeResponse> RangeAsync(RangeRequest request, ServerCallContext call)
    {
        var answer = Serve(call, new RangeResponse { Header = new() });
        return HoldsReads
            ? new TaskCompletionSource<RangeResponse>().Task.WaitAsync(call.CancellationToken)
            : Task.FromResult(answer);
    }

    private T Serve<T>(ServerCallContext call, T answer)
    {
        Admit(call, answer);
        Interlocked.Increment(ref _served);
        return Failure is { } failure ? throw ScriptedMember.Refusal(failure) : answer;
    }

    private T Admit<T>(ServerCallContext call, T answer)
    {
        if (HasLeader || call.RequestHeaders.GetValue("hasleader") != "true")
            return answer;
        Interlocked.Increment(ref _refused);
        throw ScriptedMember.Refusal(Refusal);
    }
}
