using KvStore.Grpc;
using KvStore.Protocol;

namespace KvStore.Client;

/// <summary>Classifies errors as transient or permanent. All retry loops share this one rule.</summary>
public static class PassingErrors
{
    /// <summary>
    /// Whether a retry may succeed without intervention: the cluster was unavailable, slow or too busy. A full store
    /// and an oversized request are not transient. The failed call may have taken effect, so retry only idempotent
    /// calls.
    /// </summary>
    public static bool IsTransient(this GrpcException failure)
    {
        ArgumentNullException.ThrowIfNull(failure);
        // Canceled comes from the server here: a caller's own cancellation throws OperationCanceledException.
        return failure.Code is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Canceled
            || IsBusy(failure);
    }

    /// <summary>The earlier name of <see cref="IsTransient"/>. Both give the same result.</summary>
    public static bool IsPassing(this GrpcException failure) => failure.IsTransient();

    /// <summary>
    /// Whether a broken stream may be reopened. A stream that ended without a status has the code Internal, as in
    /// etcd's client.
    /// </summary>
    public static bool MayResume(this GrpcException failure) =>
        failure.IsTransient() || failure.NeverSent || failure.Code == StatusCode.Internal;

    /// <summary>
    /// The error's code, or null if it has none. A newer server may send a code that <see cref="RefusalReasons"/>
    /// lacks.
    /// </summary>
    internal static string? RefusalReason(this GrpcException failure) =>
        RefusalReasons.Of(failure.Trailers[RefusalReasons.Trailer], failure.Status.Message);

    private static bool IsBusy(GrpcException failure) =>
        failure.Status.Message == EtcdErrors.TooManyRequests.Text
        || failure.Status.Message == EtcdErrors.ProposalDropped.Text
        || failure.RefusalReason() is RefusalReasons.RateLimit or RefusalReasons.AuditLogBehind;
}
