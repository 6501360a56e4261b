using System.Diagnostics;
using System.Net;

namespace KvStore.Grpc.Server;

/// <summary>
/// Creates a tracing span for each call. If the `traceparent` header names the caller's span, it becomes the parent
/// (W3C Trace Context). Without a listener for <see cref="SourceName"/>, this costs almost nothing.
/// </summary>
/// <remarks>
/// The attributes are those of etcd 3.7, by OpenTelemetry's RPC conventions of 2026. The attributes of older
/// conventions are also set if they have other names (`rpc.system`, `rpc.service`, `rpc.grpc.status_code`), because
/// dashboards for etcd 3.5 use them.
/// </remarks>
public static class CallSpans
{
    public const string SourceName = "KvStore.Grpc.Server";

    private static readonly ActivitySource _source = new(SourceName);

    internal static Activity? Begin(GrpcCall call)
    {
        if (!_source.HasListeners())
            return null;
        var headers = call.Http.Request.Headers;
        ActivityContext.TryParse(headers.TraceParent, headers.TraceState, isRemote: true, out var parent);
        var path = call.Method.Path;
        var span = _source.StartActivity(path[1..], ActivityKind.Server, parent);
        if (span is null)
            return null;
        var slash = path.LastIndexOf('/');
        span.SetTag("rpc.system.name", "grpc").SetTag("rpc.method", path[1..]);
        span.SetTag("rpc.system", "grpc").SetTag("rpc.service", path[1..slash]);
        if (call.LocalEndPoint is { } server)
            span.SetTag("server.address", TextOf(server.Address)).SetTag("server.port", server.Port);
        if (call.RemoteEndPoint is IPEndPoint client)
            span.SetTag("client.address", TextOf(client.Address)).SetTag("client.port", client.Port);
        return span;
    }

    internal static void End(Activity? span, in GrpcStatus status)
    {
        if (span is null)
            return;
        span.SetTag("rpc.response.status_code", NameOf(status.Code)).SetTag("rpc.grpc.status_code", (int)status.Code);
        if (IsServersFault(status.Code))
            span.SetStatus(ActivityStatusCode.Error, status.Message);
        span.Dispose();
    }

    private static string TextOf(IPAddress address) =>
        (address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address).ToString();

    /// <summary>The code's name as in the gRPC specification.</summary>
    private static string NameOf(StatusCode code) =>
        code switch
        {
            StatusCode.OK => "OK",
            StatusCode.Canceled => "CANCELLED",
            StatusCode.Unknown => "UNKNOWN",
            StatusCode.InvalidArgument => "INVALID_ARGUMENT",
            StatusCode.DeadlineExceeded => "DEADLINE_EXCEEDED",
            StatusCode.NotFound => "NOT_FOUND",
            StatusCode.AlreadyExists => "ALREADY_EXISTS",
            StatusCode.PermissionDenied => "PERMISSION_DENIED",
            StatusCode.ResourceExhausted => "RESOURCE_EXHAUSTED",
            StatusCode.FailedPrecondition => "FAILED_PRECONDITION",
            StatusCode.Aborted => "ABORTED",
            StatusCode.OutOfRange => "OUT_OF_RANGE",
            StatusCode.Unimplemented => "UNIMPLEMENTED",
            StatusCode.Internal => "INTERNAL",
            StatusCode.Unavailable => "UNAVAILABLE",
            StatusCode.DataLoss => "DATA_LOSS",
            StatusCode.Unauthenticated => "UNAUTHENTICATED",
            _ => $"CODE({(int)code})",
        };

    /// <summary>In OpenTelemetry's conventions, the caller's errors do not mark the server's span as failed.</summary>
    private static bool IsServersFault(StatusCode code) =>
        code
            is StatusCode.Unknown
                or StatusCode.DeadlineExceeded
                or StatusCode.Unimplemented
                or StatusCode.Internal
                or StatusCode.Unavailable
                or StatusCode.DataLoss;
}
