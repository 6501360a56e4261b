using KvStore.Grpc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Api;

/// <summary>Answers the calls that other members send with <see cref="IPeerCalls"/>.</summary>
public sealed class PeerCalls
{
    private readonly LeaderLeases _leases;
    private readonly CorruptionCheck _hashes;
    private readonly PromotionCalls _promotion;
    private readonly ClusterProgress _progress;

    internal PeerCalls(LeaderLeases leases, CorruptionCheck hashes, PromotionCalls promotion, ClusterProgress progress)
    {
        _leases = leases;
        _hashes = hashes;
        _promotion = promotion;
        _progress = progress;
    }

    /// <summary>The names of the calls that this type answers.</summary>
    public static IReadOnlyList<string> Methods { get; } = 
        [LeaderLeases.KeepAliveMethod, LeaderLeases.TimeToLiveMethod, CorruptionCheck.Method, PromotionCalls.Method, ClusterProgress.Method, LimitService.SupportMethod];

    /// <summary>Throws <see cref="GrpcException"/> with etcd's error if this member refuses, for example because it is not the leader.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> AnswerAsync(string method, ReadOnlyMemory<byte> request)
    {
        var reply = method switch
        {
            LeaderLeases.KeepAliveMethod or LeaderLeases.TimeToLiveMethod => await _leases.AnswerAsync(method, request).ConfigureAwait(false),
            PromotionCalls.Method => await _promotion.AnswerAsync(MemberPromoteRequest.Parser.ParseFrom(request.Span)).ConfigureAwait(false),
            ClusterProgress.Method => await _progress.AnswerAsync(request).ConfigureAwait(false),
            CorruptionCheck.Method => await _hashes.AnswerAsync(request).ConfigureAwait(false),
            LimitService.SupportMethod => new Reply(),
            _ => throw new GrpcException(StatusCode.Unimplemented, $"unknown peer call {method}"),
        };
        if (reply.Error is { } error)
            throw new GrpcException((StatusCode)(int)error.Code, error.Text);
        return reply.Body;
    }
}

/// <summary>
/// Calls to other members over the peer connections, for requests that only the leader can answer. The server implements it with the peer
/// transport; <see cref="PeerCalls.AnswerAsync"/> answers on the other side.
/// </summary>
public interface IPeerCalls
{
    /// <summary>
    /// Sends one request and returns its answer. Throws <see cref="KvStore.Grpc.GrpcException"/> if the member refuses, cannot be reached,
    /// or takes too long.
    /// </summary>
    ValueTask<ReadOnlyMemory<byte>> CallAsync(MemberId to, string method, ReadOnlyMemory<byte> request, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>How long the connection to the member has lasted; null if there is none.</summary>
    TimeSpan? ConnectedFor(MemberId member);
}

/// <summary>
/// Requests that only the leader can answer. If this member leads, it answers them itself; otherwise it forwards them to the leader. It
/// keeps looking for a leader until the server's time limit.
/// </summary>
internal sealed class LeaderCalls(IKvNode node, IPeerCalls peers, ApiOptions options)
{
    /// <summary>Pause before the next attempt when no leader answers (etcd's value).</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Time limit of one attempt. The next attempt may go to another leader.</summary>
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Whether this member leads, as far as it knows.</summary>
    public bool IsHere => node.Status.IsLeader;

    /// <summary>Whether another attempt may find the leader. Any other error comes from the leader and is final.</summary>
    public static bool IsAboutLeadership(EtcdError? error) =>
        error is not null
        && (error == EtcdErrors.NotLeader || error == EtcdErrors.NoLeader || error == EtcdErrors.LeaderChanged
            || error == EtcdErrors.NotPrimaryLessor || error.Code == GrpcCode.Unavailable);

    /// <param name="method">The name of the call between members.</param>
    /// <param name="question">The request.</param>
    /// <param name="encode">Encodes the request if it is sent to another member.</param>
    /// <param name="answer">Answers the request if this member leads.</param>
    /// <param name="cancellationToken">Ends the search for a leader.</param>
    public async ValueTask<Reply> AskAsync<T>(string method, T question, Func<T, byte[]> encode, Func<T, ValueTask<Reply>> answer, CancellationToken cancellationToken)
    {
        var started = options.Time.GetTimestamp();
        while (true)
        {
            var reply = await AskOnceAsync(method, question, encode, answer, cancellationToken).ConfigureAwait(false);
            if (!IsAboutLeadership(reply.Error))
                return reply;
            if (options.Time.GetElapsedTime(started) >= options.RequestTimeout)
                return new Reply { Error = EtcdErrors.Timeout };
            await Task.Delay(RetryInterval, options.Time, cancellationToken).ConfigureAwait(false);
        }
    }

    private async ValueTask<Reply> AskOnceAsync<T>(string method, T question, Func<T, byte[]> encode, Func<T, ValueTask<Reply>> answer, CancellationToken cancellationToken)
    {
        var status = node.Status;
        if (status.IsLeader)
            return await answer(question).ConfigureAwait(false);
        if (!status.HasLeader)
            return new Reply { Error = EtcdErrors.NoLeader };
        try
        {
            return new Reply { Body = await peers.CallAsync(status.Leader, method, encode(question), CallTimeout, cancellationToken).ConfigureAwait(false) };
        }
        catch (GrpcException refused)
        {
            return new Reply { Error = new EtcdError((GrpcCode)(int)refused.Code, refused.Status.Message) };
        }
    }
}
