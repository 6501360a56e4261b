using KvStore.Grpc;
using KvStore.Protocol;

namespace KvStore.Client;

/// <summary>The one rule for all loops that try again: which errors go away by themselves.</summary>
public static class PassingErrors
{
    /// <summary>
    /// Whether the same call may succeed later, without a change by anybody: the cluster was away, late or too busy. A
    /// full store and a request that is too large are not passing. The failed call may have been done, so repeat only
    /// what may happen twice.
    /// </summary>
    public static bool IsTransient(this GrpcException failure)
    {
        ArgumentNullException.ThrowIfNull(failure);
        // A call that its own caller has cancelled throws OperationCanceledException, so this Canceled is the server's.
        return failure.Code is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Canceled
            || IsBusy(failure.Status.Message);
    }

    /// <summary>The earlier name of <see cref="IsTransient"/>. Both give the same result.</summary>
    public static bool IsPassing(this GrpcException failure) => failure.IsTransient();

    /// <summary>
    /// Whether a stream may be opened again. One that ended without a status is reported as internal, as in etcd's
    /// client.
    /// </summary>
    public static bool MayResume(this GrpcException failure) =>
        failure.IsTransient() || failure.NeverSent || failure.Code == StatusCode.Internal;

    private static bool IsBusy(string text) =>
        text == EtcdErrors.TooManyRequests.Text
        || text == EtcdErrors.ProposalDropped.Text
        || text == KvStoreErrors.AuditLogBehind.Text
        || KvStoreErrors.IsOfRate(text);
}
