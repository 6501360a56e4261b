using System.Globalization;
using System.Net.Sockets;

namespace KvStore.Grpc.Client;

/// <summary>Turns failures of the transport into gRPC statuses.</summary>
internal static class TransportErrors
{
    /// <summary>True if no connection could be made, so the request cannot have reached a server.</summary>
    public static bool NeverSent(HttpRequestException failure) => failure.HttpRequestError is
        HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError
        or HttpRequestError.VersionNegotiationError;

    /// <param name="failure">The exception.</param>
    /// <param name="deadline">The deadline of the call.</param>
    /// <param name="endpoint">The endpoint of the call.</param>
    /// <param name="before">Why the previous attempt failed. If the deadline passes between attempts, this is the useful reason.</param>
    public static GrpcException Translate(Exception failure, CallDeadline deadline, string endpoint, GrpcException? before = null)
    {
        if (deadline.HasPassed)
            return new GrpcException(new GrpcStatus(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded), inner: before ?? failure);
        if (deadline.IsCanceled)
            return new GrpcException(new GrpcStatus(StatusCode.Canceled, GrpcTexts.Canceled), inner: failure);

        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            if (cause is HttpProtocolException { ErrorCode: var code } && !IsConnectionLoss(cause))
            {
                var text = System.FormattableString.Invariant($"stream terminated by RST_STREAM with error code: {Http2ErrorNames.Of(code)}");
                return new GrpcException(new GrpcStatus(HttpStatusMapping.FromHttp2Error(code), text), inner: failure);
            }
        }

        var neverSent = failure is HttpRequestException request && NeverSent(request);
        return new GrpcException(new GrpcStatus(StatusCode.Unavailable, Describe(Reason(failure), endpoint, neverSent)), inner: failure) { NeverSent = neverSent };
    }

    /// <summary>The error if no connection to the endpoint could be made.</summary>
    public static GrpcException Unreachable(Exception failure, Endpoint endpoint)
    {
        var text = failure is EndOfStreamException
            ? $"connection error: desc = \"{failure.Message}\""
            : Describe(ConnectionFailure.Of(endpoint.Name.Text, failure).Reason, endpoint.Label, neverSent: true);
        return new GrpcException(new GrpcStatus(StatusCode.Unavailable, text), inner: failure) { NeverSent = true, Endpoint = endpoint.Name.Text };
    }

    /// <summary>The innermost cause, in the words of Go's library where it has some.</summary>
    public static string Reason(Exception failure) => failure switch
    {
        { InnerException: { } inner } => Reason(inner),
        SocketException socket => SocketReason(socket.SocketErrorCode),
        // The handler closed the connection. That happens when the server ends it, for example because it requires another certificate.
        ObjectDisposedException => "use of closed network connection",
        _ => failure.Message,
    };

    // A GOAWAY ends the whole connection, not only this call. The server may be restarting, so another endpoint may work. .NET has the same
    // type and codes for GOAWAY and RST_STREAM, so only the text tells them apart (ADR 0001).
    private static bool IsConnectionLoss(Exception cause) => cause.Message.Contains("connection", StringComparison.OrdinalIgnoreCase);

    private static string Describe(string reason, string endpoint, bool neverSent) => neverSent
        ? $"connection error: desc = \"transport: Error while dialing: dial tcp {endpoint}: {reason}\""
        : $"error reading from server: {reason}";

    private static string SocketReason(SocketError error) => error switch
    {
        SocketError.ConnectionRefused => "connect: connection refused",
        SocketError.HostUnreachable => "connect: no route to host",
        SocketError.NetworkUnreachable => "connect: network is unreachable",
        SocketError.TimedOut => "i/o timeout",
        SocketError.ConnectionReset => "connection reset by peer",
        SocketError.HostNotFound or SocketError.NoData => "no such host",
        SocketError.TryAgain => "temporary failure in name resolution",
        _ => error.ToString(),
    };
}

/// <summary>Names of HTTP/2 error codes (RFC 9113, section 7).</summary>
internal static class Http2ErrorNames
{
    private static readonly string[] Names =
    [
        "NO_ERROR", "PROTOCOL_ERROR", "INTERNAL_ERROR", "FLOW_CONTROL_ERROR", "SETTINGS_TIMEOUT", "STREAM_CLOSED", "FRAME_SIZE_ERROR",
        "REFUSED_STREAM", "CANCEL", "COMPRESSION_ERROR", "CONNECT_ERROR", "ENHANCE_YOUR_CALM", "INADEQUATE_SECURITY", "HTTP_1_1_REQUIRED",
    ];

    public static string Of(long code) =>
        code >= 0 && code < Names.Length ? Names[code] : "0x" + code.ToString("x", CultureInfo.InvariantCulture);
}
