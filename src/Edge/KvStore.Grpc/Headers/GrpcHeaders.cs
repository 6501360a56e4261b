using System.ComponentModel;

namespace KvStore.Grpc;

/// <summary>Names of the gRPC headers, in lower case as in HTTP/2.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class GrpcHeaders
{
    public const string ContentType = "application/grpc";
    public const string Status = "grpc-status";
    public const string Message = "grpc-message";
    public const string Timeout = "grpc-timeout";
    public const string Encoding = "grpc-encoding";
    public const string BinarySuffix = "-bin";

    /// <summary>
    /// True for `application/grpc` alone or followed by `+` or `;`. False for `application/grpc-web`, another protocol.
    /// </summary>
    public static bool IsGrpcContentType(string? contentType)
    {
        if (contentType is null || !contentType.StartsWith(ContentType, StringComparison.OrdinalIgnoreCase))
            return false;
        return contentType.Length == ContentType.Length || contentType[ContentType.Length] is '+' or ';';
    }

    /// <summary>
    /// Headers of the transport. They are not metadata: handlers do not see them and callers cannot set them.
    /// </summary>
    public static bool IsReserved(string name) =>
        name.StartsWith(':')
        || name.StartsWith("grpc-", StringComparison.OrdinalIgnoreCase)
        || name.ToUpperInvariant()
            is "CONTENT-TYPE"
                or "USER-AGENT"
                or "TE"
                or "HOST"
                or "CONTENT-LENGTH"
                or "DATE"
                or "SERVER";
}
