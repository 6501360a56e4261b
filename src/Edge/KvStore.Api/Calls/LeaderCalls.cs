using KvStore.Grpc;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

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
            return new Reply { Error = refused.Status.ToError() };
        }
    }
}
