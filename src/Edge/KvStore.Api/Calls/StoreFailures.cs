using KvStore.Grpc;
using KvStore.Platform;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>
/// Any read of the store may meet damage, or a lack of resources. The store reports damage, and only the call fails.
/// </summary>
public static class StoreFailures
{
    public static GrpcStatus? StatusOf(Exception exception) =>
        exception switch
        {
            StorageException { MayBeDamage: true } => KvStoreErrors.StoreUnreadable.ToStatus(),
            StorageException { Failure: StorageFailure.NoMemory } => Lacks("memory"),
            StorageException { Failure: StorageFailure.TooManyFiles } => Lacks("file descriptors"),
            StorageException { Failure: StorageFailure.PermissionDenied } => Lacks("rights"),
            _ => null,
        };

    private static GrpcStatus Lacks(string resource) =>
        new(
            StatusCode.Unavailable,
            $"kvstore: this member lacks the {resource} to read its store: try again, or use another member"
        );
}
