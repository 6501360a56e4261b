namespace KvStore.Grpc;

/// <summary>Names of the gRPC headers, in lower case as in HTTP/2.</summary>
internal static class GrpcHeaders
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

    /// <summary>
    /// Splits a request path at its last slash. False if there is no slash after the first character.
    /// </summary>
    public static bool TrySplitPath(string path, out string service, out string method)
    {
        var name = path.StartsWith('/') ? path.AsSpan(1) : path;
        var slash = name.LastIndexOf('/');
        service = slash < 0 ? "" : name[..slash].ToString();
        method = slash < 0 ? "" : name[(slash + 1)..].ToString();
        return slash >= 0;
    }
}
