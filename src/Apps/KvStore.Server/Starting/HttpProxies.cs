using System.Net.Sockets;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Recognizes the signs of an HTTP proxy that passes no gRPC on. Running members then call each other back, but a
/// process without data has no stream on which to ask for a call-back.
/// </summary>
internal static class HttpProxies
{
    private const string Advice =
        "the peer URL does not answer in gRPC; check TLS, and that any proxy between members forwards TCP, not HTTP";

    /// <summary>The text of a failed call to a peer, with advice if a proxy may be the cause.</summary>
    public static string Explain(Exception failure) =>
        LacksGrpc(failure) ? $"{Advice} ({failure.Message})" : failure.Message;

    private static bool LacksGrpc(Exception? failure) =>
        failure switch
        {
            null => false,
            // The proxy has passed the call on in HTTP/1.1, which a member answers with 404.
            GrpcException { Code: StatusCode.Unimplemented } => true,
            // The proxy itself speaks no HTTP/2. Timing decides whether its answer is read before the connection ends.
            HttpRequestException { HttpRequestError: HttpRequestError.VersionNegotiationError } => true,
            GrpcException { Code: StatusCode.Unavailable, NeverSent: false, InnerException: not null } => true,
            EndOfStreamException or SocketException { SocketErrorCode: SocketError.ConnectionReset } => true,
            _ => LacksGrpc(failure.InnerException),
        };
}
