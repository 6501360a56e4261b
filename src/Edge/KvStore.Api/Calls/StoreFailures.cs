using KvStore.Grpc;
using KvStore.Platform;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>Any read of the store may meet damage. The store reports the damage, and only the call fails.</summary>
public static class StoreFailures
{
    public static GrpcStatus? StatusOf(Exception exception) =>
        exception is StorageException { MayBeDamage: true } ? KvStoreErrors.StoreUnreadable.ToStatus() : null;
}
