using KvStore.Grpc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Api;

/// <summary>
/// Handles requests that only the leader can answer: locally if this member leads, otherwise by forwarding. It retries
/// until the request timeout, and switches to a new leader as soon as one is known.
/// </summary>
internal sealed class LeaderCalls(IKvNode node, IPeerCalls peers, LeaderChanges changes, ApiOptions options)
{
    /// <summary>Backoff when no leader answers (etcd's value).</summary>
    private static readonly TimeSpan _retryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// Gets the leader's answer, from <paramref name="answer"/> if this member leads. Cancelling ends the search for a
    /// leader.
    /// </summary>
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
    /// Answers a forwarded request. Fails with "leader changed" if another member becomes leader meanwhile.
    /// </summary>
    public ValueTask<Reply> AnswerAsync(Func<ValueTask<Reply>> answer)
    {
        var status = node.Status;
        return status.IsLeader ? UnlessReplacedAsync(answer(), status) : answer();
    }

    /// <summary>Whether a retry may find the leader. Any other error is the leader's final answer.</summary>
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
            // This member's deadline passed, not the client's. So return etcd's "request timed out", which clients
            // retry.
            return new Reply
            {
                Error = refused.Code == StatusCode.DeadlineExceeded ? EtcdErrors.Timeout : refused.Status.ToError(),
            };
        }
    }
}
