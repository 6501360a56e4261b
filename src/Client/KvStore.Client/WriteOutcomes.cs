using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Client;

/// <summary>
/// Keeps the client's promise that a write with an unknown outcome fails with Unavailable or DeadlineExceeded.
/// </summary>
internal static class WriteOutcomes
{
    /// <summary>
    /// Whether one attempt may have had an effect. A failure without an endpoint was never handed to a connection.
    /// </summary>
    public static bool IsInDoubt(GrpcException failure, IMessage request, bool requiredLeader) =>
        failure.Endpoint is not null
        && failure.Outcome(requiredLeader, request.CalculateSize()) == FailureOutcome.Unknown;

    public static bool SaysUnknown(GrpcException failure) => failure.IsOutage() && !failure.NeverSent;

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
        failure.InnerException is GrpcException original
        && !original.IsOutage()
        && original.Status.Message == failure.Status.Message;
}
