using KvStore.Grpc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Api;

/// <summary>
/// Requests that only the leader can answer. If this member leads, it answers them itself; otherwise it forwards them
/// to the leader. It keeps looking for a leader until the server's time limit. A request that waits for a leader goes
/// to its successor as soon as that is known.
/// </summary>
internal sealed class LeaderCalls(IKvNode node, IPeerCalls peers, LeaderChanges changes, ApiOptions options)
{
    /// <summary>Pause before the next attempt when no leader answers (etcd's value).</summary>
    private static readonly TimeSpan _retryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>False if there is no leader, or if it runs a release without this feature.</summary>
    public bool LeaderKnows(PeerFeatures feature) =>
        node.Status is { HasLeader: true } status
        && (status.IsLeader || (peers.FeaturesOf(status.Leader) & feature) != 0);

    /// <param name="method">The name of the call between members.</param>
    /// <param name="question">The request.</param>
    /// <param name="encode">Encodes the request if it is sent to another member.</param>
    /// <param name="answer">Answers the request if this member leads.</param>
    /// <param name="cancellationToken">Ends the search for a leader.</param>
    public async ValueTask<Reply> AskAsync<T>(
        string method,
        T question,
        Func<T, byte[]> encode,
        Func<T, ValueTask<Reply>> answer,
        CancellationToken cancellationToken
    )
    {
        var started = options.Time.GetTimestamp();
        for (
            var left = options.RequestTimeout;
            left > TimeSpan.Zero;
            left = options.RequestTimeout - options.Time.GetElapsedTime(started)
        )
        {
            var status = node.Status;
            var reply = status switch
            {
                { IsLeader: true } => await UnlessReplacedAsync(answer(question), status).ConfigureAwait(false),
                { HasLeader: true } => await ForwardAsync(status, method, encode(question), left, cancellationToken)
                    .ConfigureAwait(false),
                _ => new Reply { Error = EtcdErrors.NoLeader },
            };
            if (!IsAboutLeadership(reply.Error))
                return reply;
            if (!changes.HasSuccessor(status))
                await Task.Delay(_retryInterval, options.Time, cancellationToken).ConfigureAwait(false);
        }

        return new Reply { Error = EtcdErrors.Timeout };
    }

    /// <summary>
    /// Answers a request that another member has forwarded. If this member is replaced meanwhile, the error is "leader
    /// changed".
    /// </summary>
    public ValueTask<Reply> AnswerAsync(Func<ValueTask<Reply>> answer)
    {
        var status = node.Status;
        return status.IsLeader ? UnlessReplacedAsync(answer(), status) : answer();
    }

    /// <summary>
    /// Whether another attempt may find the leader. Any other error comes from the leader and is final.
    /// </summary>
    private static bool IsAboutLeadership(EtcdError? error) =>
        error is not null
        && (
            error == EtcdErrors.NotLeader
            || error == EtcdErrors.NoLeader
            || error == EtcdErrors.LeaderChanged
            || error == EtcdErrors.NotPrimaryLessor
            || error.Code == GrpcCode.Unavailable
        );

    private async ValueTask<Reply> UnlessReplacedAsync(ValueTask<Reply> reply, NodeStatus asked)
    {
        if (reply.IsCompleted)
            return await reply.ConfigureAwait(false);
        var waiting = reply.AsTask();
        return await changes.WaitUnlessReplacedAsync(waiting, asked).ConfigureAwait(false)
            ? await waiting.ConfigureAwait(false)
            : new Reply { Error = EtcdErrors.LeaderChanged };
    }

    private async ValueTask<Reply> ForwardAsync(
        NodeStatus status,
        string method,
        byte[] request,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var call = CallAsync(status.Leader, method, request, timeout, ending.Token);
        if (await changes.WaitUnlessReplacedAsync(call, status).ConfigureAwait(false))
            return await call.ConfigureAwait(false);
        await ending.CancelAsync().ConfigureAwait(false);
        return new Reply { Error = EtcdErrors.LeaderChanged };
    }

    private async Task<Reply> CallAsync(
        MemberId leader,
        string method,
        byte[] request,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return new Reply
            {
                Body = await peers.CallAsync(leader, method, request, timeout, cancellationToken).ConfigureAwait(false),
            };
        }
        catch (GrpcException refused)
        {
            // The deadline is this member's, not the client's. Clients repeat a request after etcd's "request timed
            // out".
            return new Reply
            {
                Error = refused.Code == StatusCode.DeadlineExceeded ? EtcdErrors.Timeout : refused.Status.ToError(),
            };
        }
    }
}
