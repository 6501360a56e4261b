using System.Net.Sockets;

namespace KvStore.Grpc.Client;

/// <summary>Turns failures of the transport into gRPC statuses.</summary>
internal static class TransportErrors
{
    /// <summary>True if no connection could be made, so the request cannot have reached a server.</summary>
    public static bool NeverSent(HttpRequestException failure) =>
        failure.HttpRequestError
            is HttpRequestError.ConnectionError
                or HttpRequestError.NameResolutionError
                or HttpRequestError.SecureConnectionError
                or HttpRequestError.VersionNegotiationError;

    /// <param name="failure">The exception.</param>
    /// <param name="deadline">The deadline of the call.</param>
    /// <param name="endpoint">The endpoint of the call.</param>
    /// <param name="previous">
    /// Why the previous attempt failed. If the deadline passes between attempts, this is the useful reason.
    /// </param>
    public static GrpcException Translate(
        Exception failure,
        CallDeadline deadline,
        string endpoint,
        GrpcException? previous = null
    )
    {
        if (deadline.HasPassed)
            return new GrpcException(
                new GrpcStatus(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded),
                inner: previous ?? failure
            );
        if (deadline.IsCanceled)
            return new GrpcException(new GrpcStatus(StatusCode.Canceled, GrpcTexts.Canceled), inner: failure);

        // .NET throws the same exception for a reset stream, a GOAWAY and an unanswered ping. None of them carries a
        // gRPC status from the server, so report Unavailable.
        var neverSent = failure is HttpRequestException request && NeverSent(request);
        return new GrpcException(
            new GrpcStatus(StatusCode.Unavailable, Describe(Reason(failure), endpoint, neverSent)),
            inner: failure
        )
        {
            NeverSent = neverSent,
        };
    }

    public static GrpcException Unreachable(Exception failure, Endpoint endpoint)
    {
        var text =
            failure is EndOfStreamException
                ? $"connection error: desc = \"{failure.Message}\""
                : Describe(ConnectionFailure.Of(endpoint.Name.Text, failure).Reason, endpoint.Label, neverSent: true);
        return new GrpcException(new GrpcStatus(StatusCode.Unavailable, text), inner: failure)
        {
            NeverSent = true,
            Endpoint = endpoint.Name.Text,
        };
    }

    /// <summary>The innermost cause, in the words of Go's library where it has some.</summary>
    public static string Reason(Exception failure) =>
        failure switch
        {
            { InnerException: { } inner } => Reason(inner),
            SocketException socket => SocketReason(socket.SocketErrorCode),
            // The handler closed the connection. That happens when the server ends it, for example because it requires
            // another certificate.
            ObjectDisposedException => "use of closed network connection",
            _ => failure.Message,
        };

    private static string Describe(string reason, string endpoint, bool neverSent) =>
        neverSent
            ? $"connection error: desc = \"transport: Error while dialing: dial tcp {endpoint}: {reason}\""
            : $"error reading from server: {reason}";

    private static string SocketReason(SocketError error) =>
        error switch
        {
            SocketError.ConnectionRefused => "connect: connection refused",
            SocketError.HostUnreachable => "connect: no route to host",
            SocketError.NetworkUnreachable => "connect: network is unreachable",
            SocketError.TimedOut => "i/o timeout",
            SocketError.ConnectionReset => "connection reset by peer",
            SocketError.OperationAborted => "the client closed the connection, because the server did not answer",
            SocketError.HostNotFound or SocketError.NoData => "no such host",
            SocketError.TryAgain => "temporary failure in name resolution",
            _ => error.ToString(),
        };
}
