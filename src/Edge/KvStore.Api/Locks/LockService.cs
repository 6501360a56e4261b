using Google.Protobuf;
using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;
using static KvStore.Protocol.Lock.Lock;

namespace KvStore.Api;

/// <summary>
/// The Lock service. The first entry of a queue holds the lock while its lease lives. A paused holder may outlive its
/// lease, so writes under a lock are safe only if they compare the key's creation revision.
/// </summary>
internal sealed class LockService : LockBase
{
    private const string SessionExpired = "mutex: session is expired";

    public override async Task<LockResponse> Lock(LockRequest request, ServerCallContext context)
    {
        var queue = new LockQueue(new CallerServices(GrpcCall.Of(context)), request.Name);
        var lease = await queue.LeaseAsync(request.Lease).ConfigureAwait(false);
        var entry = await queue.EnterAsync(lease, ByteString.Empty).ConfigureAwait(false);
        var header = await queue.UntilFirstAsync(entry).ConfigureAwait(false)
            ?? throw new RpcException(new Status(StatusCode.Unknown, SessionExpired));
        return new LockResponse { Header = header, Key = entry.Key };
    }

    public override async Task<UnlockResponse> Unlock(UnlockRequest request, ServerCallContext context)
    {
        var answer = await new CallerServices(GrpcCall.Of(context))
            .DeleteAsync(new DeleteRangeRequest { Key = request.Key })
            .ConfigureAwait(false);
        return new UnlockResponse { Header = answer.Header };
    }
}
