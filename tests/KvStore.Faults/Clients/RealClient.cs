using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>
/// A client library with its own connections and retries. A call that fails throws <see cref="Grpc.GrpcException"/>.
/// </summary>
internal abstract class RealClient(string name) : IDisposable
{
    /// <summary>
    /// The time to live of a lock's lease. It is short, so that faults make holders lose their locks.
    /// </summary>
    public const int LockSeconds = 3;

    /// <summary>Names the library and its route to the cluster, such as "go-proxy".</summary>
    public string Name => name;

    public abstract Task<IMessage> CallAsync(Method method, IMessage request, TimeSpan timeout);

    /// <summary>
    /// Runs a watch. Returns normally only if the server cancels the watch, and otherwise ends with an exception.
    /// </summary>
    public abstract Task WatchAsync(
        WatchCreateRequest request,
        Action<WatchResponse> onResponse,
        CancellationToken stop
    );

    /// <summary>Takes a lock with a new lease.</summary>
    /// <returns>The key that holds the lock, and the function that releases it.</returns>
    public abstract Task<(ByteString Key, Func<Task> UnlockAsync)> LockAsync(string lockName, TimeSpan timeout);

    public abstract void Dispose();
}
