using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol;

namespace KvStore.Client;

/// <summary>
/// Decides whether a failed write certainly had no effect: it was never sent, or its status is one that servers give
/// only to requests without effect. Any other failure gets a code that means "outcome unknown".
/// </summary>
internal static class WriteOutcomes
{
    /// <summary>
    /// Texts of refusals with the code Unknown. The Lock and Election services use that code for all errors, even
    /// timeouts.
    /// </summary>
    private static readonly HashSet<string> _refusalsWithoutCode =
    [
        .. new[]
        {
            EtcdErrors.TooManyRequests,
            EtcdErrors.ProposalDropped,
            EtcdErrors.MemberNotEnoughStarted,
            EtcdErrors.PasswordTooLong,
            EtcdErrors.ElectionNotLeader,
            EtcdErrors.LeaderFieldMissing,
            EtcdErrors.EmptyKey,
            EtcdErrors.LeaseNotFound,
            EtcdErrors.NoSpace,
            EtcdErrors.RequestTooLarge,
            EtcdErrors.PermissionDenied,
            EtcdErrors.InvalidAuthToken,
            EtcdErrors.UserEmpty,
            EtcdErrors.AuthOldRevision,
        }.Select(static error => error.Text),
        "mutex: session is expired",
    ];

    /// <summary>Whether this failure of one attempt proves that the attempt had no effect.</summary>
    public static bool IsRefusal(GrpcException failure, IMessage request)
    {
        // A failure without an endpoint was never handed to a connection.
        if (failure.NeverSent || failure.IsOfLogIn || failure.Endpoint is null)
            return true;
        var text = failure.Status.Message;
        return failure.Code switch
        {
            StatusCode.InvalidArgument
            or StatusCode.NotFound
            or StatusCode.AlreadyExists
            or StatusCode.PermissionDenied
            or StatusCode.FailedPrecondition
            or StatusCode.OutOfRange
            or StatusCode.Unimplemented
            or StatusCode.Unauthenticated => true,
            // gRPC uses this code and text for both oversized requests and oversized responses. Only the quoted size
            // tells them apart.
            StatusCode.ResourceExhausted => failure.InnerException is null
                && (IsOfStore(text) || NamesSizeOf(request, text)),
            StatusCode.DataLoss => text == EtcdErrors.Corrupt.Text,
            StatusCode.Unknown => _refusalsWithoutCode.Contains(text),
            _ => false,
        };
    }

    public static bool SaysUnknown(GrpcException failure) =>
        failure is { Code: StatusCode.Unavailable or StatusCode.DeadlineExceeded, NeverSent: false };

    /// <summary>Wraps a failure with the code Unavailable, which means "outcome unknown".</summary>
    public static GrpcException AsUnknown(GrpcException failure) =>
        new(failure.Status with { Code = StatusCode.Unavailable }, failure.Trailers, failure)
        {
            Endpoint = failure.Endpoint,
            Detail = failure.Detail,
        };

    /// <summary>
    /// Whether <see cref="AsUnknown"/> wrapped an error other than an outage, which may recur on every retry.
    /// </summary>
    public static bool MayPersist(GrpcException failure) =>
        failure.InnerException
            is GrpcException { Code: not (StatusCode.Unavailable or StatusCode.DeadlineExceeded) } original
        && original.Status.Message == failure.Status.Message;

    private static bool IsOfStore(string text) =>
        text.StartsWith("etcdserver: ", StringComparison.Ordinal)
        || text.StartsWith("kvstore: ", StringComparison.Ordinal)
        || text == GrpcTexts.OutOfMemory;

    private static bool NamesSizeOf(IMessage request, string text) =>
        text.StartsWith(
            string.Create(
                CultureInfo.InvariantCulture,
                $"grpc: received message larger than max ({request.CalculateSize()} vs. "
            ),
            StringComparison.Ordinal
        );
}
