using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Protocol.Etcd;

namespace KvStore.Api;

/// <summary>
/// Calls this server's own services on behalf of a caller, with the caller's metadata and certificate. So Lock and
/// Election can do nothing that the caller may not do. Errors are thrown as <see cref="RpcException"/>.
/// </summary>
internal sealed class CallerServices(GrpcCall call)
{
    /// <summary>Cancelled when the caller disconnects or its deadline passes.</summary>
    public CancellationToken Caller => call.CancellationToken;

    public Task<TxnResponse> TxnAsync(TxnRequest request) =>
        ChangeAsync(services => new KV.KVClient(services).TxnAsync(request));

    public Task<RangeResponse> RangeAsync(RangeRequest request) =>
        AskAsync(services => new KV.KVClient(services).RangeAsync(request));

    public Task<DeleteRangeResponse> DeleteAsync(DeleteRangeRequest request) =>
        ChangeAsync(services => new KV.KVClient(services).DeleteRangeAsync(request));

    public Task<LeaseGrantResponse> GrantAsync(LeaseGrantRequest request) =>
        ChangeAsync(services => new Protocol.Etcd.Lease.LeaseClient(services).LeaseGrantAsync(request));

    /// <summary>
    /// The answers of one watcher, without the confirmation that it was created. Ends when the watcher is cancelled;
    /// the last answer says why.
    /// </summary>
    public async IAsyncEnumerable<WatchResponse> WatchAsync(WatchCreateRequest request)
    {
        var channel = LocalChannel.Open(call, Caller);
        await using (channel.ConfigureAwait(false))
        {
            using var watch = new Protocol.Etcd.Watch.WatchClient(channel.Invoker).Watch();
            var asking = watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request });
            while (await NextAsync(asking, watch.ResponseStream).ConfigureAwait(false))
            {
                var response = watch.ResponseStream.Current;
                if (!response.Created || response.Canceled)
                    yield return response;
                if (response.Canceled)
                    yield break;
            }
        }
    }

    private async ValueTask<bool> NextAsync(Task asking, IAsyncStreamReader<WatchResponse> answers)
    {
        try
        {
            await asking.ConfigureAwait(false);
            return await answers.MoveNext(CancellationToken.None).ConfigureAwait(false);
        }
        catch (RpcException ended)
        {
            Caller.ThrowIfCancellationRequested();
            throw Refusal(ended.Status);
        }
    }

    private Task<TResponse> ChangeAsync<TResponse>(Func<CallInvoker, AsyncUnaryCall<TResponse>> change)
    {
        call.MayHaveEffect = true;
        return AskAsync(change);
    }

    private async Task<TResponse> AskAsync<TResponse>(Func<CallInvoker, AsyncUnaryCall<TResponse>> ask)
    {
        // Not cancelled with the caller: the result of a change is needed, because the change may have to be undone.
        var channel = LocalChannel.Open(call, CancellationToken.None);
        await using (channel.ConfigureAwait(false))
        {
            try
            {
                return await ask(channel.Invoker).ConfigureAwait(false);
            }
            catch (RpcException refused)
            {
                throw Refusal(refused.Status);
            }
        }
    }

    /// <summary>
    /// etcd's lock and election use its client library, whose errors have a text but no code. So clients get "unknown"
    /// with that text. A stopping server returns its real code, because the call may be repeated at another member.
    /// </summary>
    private static RpcException Refusal(in Status status) =>
        new(
            new Status(
                status.StatusCode is StatusCode.Unavailable or StatusCode.Cancelled or StatusCode.DeadlineExceeded
                    ? status.StatusCode
                    : StatusCode.Unknown,
                status.Detail
            )
        );
}
