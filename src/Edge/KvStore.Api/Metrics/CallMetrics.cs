using System.Collections.Concurrent;
using System.Collections.Frozen;
using KvStore.Grpc;
using KvStore.Grpc.Server;

namespace KvStore.Api;

/// <summary>
/// Measures client calls: the versions that clients report, and the durations. <paramref name="measuresTime"/> is true
/// for --metrics extensive. Thread-safe.
/// </summary>
public sealed class CallMetrics(GrpcServiceTable table, bool measuresTime)
{
    private const string VersionHeader = "client-api-version";
    private const string Unknown = "unknown";

    /// <summary>
    /// Maximum number of client versions with a series of their own, because clients can report any text. etcd has had
    /// fewer versions so far.
    /// </summary>
    private const int VersionsMax = 64;

    /// <summary>Prometheus' default buckets, which etcd's gRPC metrics use.</summary>
    private static readonly double[] _seconds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

    /// <summary>etcd's buckets for the request and range durations, which it always exports.</summary>
    private static readonly double[] _requestSeconds = Histogram.Exponential(0.001, 2, 14);
    private static readonly double[] _rangeSeconds = Histogram.Exponential(0.0001, 2, 20);

    private readonly ConcurrentDictionary<string, long[]> _byVersion = new(StringComparer.Ordinal);
    private readonly long[] _unknown = new long[2];

    private readonly FrozenDictionary<RpcMethod, Histogram> _times = measuresTime
        ? table.Counters.ToFrozenDictionary(
            counters => counters.Method,
            counters => new Histogram(MetricTable.GrpcServerHandlingSeconds, _seconds, Labels(counters.Method))
        )
        : FrozenDictionary<RpcMethod, Histogram>.Empty;

    private readonly FrozenDictionary<string, (Histogram Failed, Histogram Done)> _requests = table
        .Counters.Where(counters =>
            counters.Method.Service == "etcdserverpb.KV" && counters.Method.Shape == RpcShape.Unary
        )
        .ToFrozenDictionary(
            counters => counters.Method.Path,
            counters => (OfRequest(counters.Method, "false"), OfRequest(counters.Method, "true")),
            StringComparer.Ordinal
        );

    private readonly (Histogram Failed, Histogram Done) _ranges = (OfRange("false"), OfRange("true"));
    private readonly ConcurrentDictionary<string, long> _streamFailures = new(StringComparer.Ordinal);

    /// <summary>For <see cref="GrpcMiddlewareOptions.OnFinished"/>.</summary>
    public void OnFinished(GrpcCall call, GrpcStatus status, TimeSpan took)
    {
        if (measuresTime && !call.IsNested)
            _times[call.Method].Observe(took);
        if (_requests.TryGetValue(call.Method.Path, out var times))
        {
            (status.IsOK ? times.Done : times.Failed).Observe(took);
            if (call.Method.Name == "Range")
                (status.IsOK ? _ranges.Done : _ranges.Failed).Observe(took);
        }
        else if (status.Code == StatusCode.Internal && ApiOf(call.Method) is { } api)
        {
            // Counts only invalid messages on the stream; a client that disconnects is not a failure.
            _streamFailures.AddOrUpdate(api, 1, static (_, count) => count + 1);
        }
    }

    /// <summary>The labels of a method, in etcd's order.</summary>
    public static string Labels(RpcMethod method)
    {
        var type = method.Shape switch
        {
            RpcShape.Unary => "unary",
            RpcShape.ClientStreaming => "client_stream",
            RpcShape.ServerStreaming => "server_stream",
            _ => "bidi_stream",
        };
        return $"grpc_method=\"{method.Name}\",grpc_service=\"{method.Service}\",grpc_type=\"{type}\"";
    }

    public void OnAdmitted(GrpcCall call)
    {
        if (call.IsNested)
            return;
        var version = call.Header(VersionHeader);
        var counts =
            version is null || !MetadataText.TryDecode(version, out version) ? _unknown
            : _byVersion.TryGetValue(version, out var known) ? known
            : _byVersion.Count < VersionsMax ? _byVersion.GetOrAdd(version, static _ => new long[2])
            : _unknown;
        Interlocked.Increment(ref counts[call.Method.Shape == RpcShape.Unary ? 0 : 1]);
    }

    public void WriteTo(PrometheusText text, GrpcMiddleware middleware)
    {
        text.Family(MetricTable.ServerClientRequestsTotal);
        foreach (
            var (version, counts) in _byVersion
                .ToArray()
                .OrderBy(entry => entry.Key, StringComparer.Ordinal)
                .Append(new(Unknown, _unknown))
        )
        {
            var label = PrometheusText.Label("client_api_version", version);
            text.Sample($"{label},type=\"unary\"", Interlocked.Read(ref counts[0]));
            text.Sample($"{label},type=\"stream\"", Interlocked.Read(ref counts[1]));
        }

        text.Only(MetricTable.NetworkClientGrpcReceivedBytesTotal, middleware.BytesReceived);
        text.Only(MetricTable.NetworkClientGrpcSentBytesTotal, middleware.BytesSent);
        text.Family(MetricTable.ServerRequestDurationSeconds);
        foreach (var (_, (failed, done)) in _requests.OrderBy(entry => entry.Key, StringComparer.Ordinal))
        {
            failed.WriteTo(text);
            done.WriteTo(text);
        }

        text.Family(MetricTable.ServerRangeDurationSeconds);
        _ranges.Failed.WriteTo(text);
        _ranges.Done.WriteTo(text);
        text.Family(MetricTable.NetworkServerStreamFailuresTotal);
        foreach (var (api, count) in _streamFailures.ToArray().OrderBy(entry => entry.Key, StringComparer.Ordinal))
            text.Sample($"API=\"{api}\",Type=\"receive\"", count);
        if (!measuresTime)
            return;
        text.Family(MetricTable.GrpcServerHandlingSeconds);
        foreach (var histogram in _times.OrderBy(entry => entry.Key.Path, StringComparer.Ordinal))
            histogram.Value.WriteTo(text);
    }

    private static Histogram OfRequest(RpcMethod method, string success) =>
        new(MetricTable.ServerRequestDurationSeconds, _requestSeconds, $"success=\"{success}\",type=\"{method.Name}\"");

    private static Histogram OfRange(string success) =>
        new(MetricTable.ServerRangeDurationSeconds, _rangeSeconds, $"success=\"{success}\"");

    /// <summary>etcd's name for a method with a stream of requests; null for another method.</summary>
    private static string? ApiOf(RpcMethod method) =>
        method.Name switch
        {
            "Watch" when method.Shape == RpcShape.Duplex => "watch",
            "LeaseKeepAlive" => "lease-keepalive",
            _ => null,
        };
}
