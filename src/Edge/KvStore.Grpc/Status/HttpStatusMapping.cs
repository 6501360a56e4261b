using System.Globalization;

namespace KvStore.Grpc;

/// <summary>
/// The gRPC status for an answer without `grpc-status`, which comes from a proxy or another server that does not
/// support gRPC.
/// </summary>
internal static class HttpStatusMapping
{
    /// <summary>The protocol's table "HTTP to gRPC Status Code Mapping".</summary>
    public static StatusCode FromHttpStatus(int httpStatus) =>
        httpStatus switch
        {
            400 => StatusCode.Internal,
            401 => StatusCode.Unauthenticated,
            403 => StatusCode.PermissionDenied,
            404 => StatusCode.Unimplemented,
            429 or 502 or 503 or 504 => StatusCode.Unavailable,
            _ => StatusCode.Unknown,
        };

    /// <summary>Maps an RST_STREAM error code to a status, as in "Errors" of gRPC's HTTP/2 specification.</summary>
    public static StatusCode FromHttp2Error(long errorCode) =>
        errorCode switch
        {
            0x7 => StatusCode.Unavailable, // REFUSED_STREAM: the server did not process the request
            0x8 => StatusCode.Canceled,
            0xB => StatusCode.ResourceExhausted, // ENHANCE_YOUR_CALM
            0xC => StatusCode.PermissionDenied, // INADEQUATE_SECURITY
            _ => StatusCode.Internal,
        };

    public static GrpcStatus Unexpected(int httpStatus, string? contentType) =>
        new(
            FromHttpStatus(httpStatus),
            string.Create(
                CultureInfo.InvariantCulture,
                $"unexpected HTTP status code received from server: {httpStatus}; transport: received unexpected content-type {GoQuote.Quote(contentType ?? "")}"
            )
        );
}
