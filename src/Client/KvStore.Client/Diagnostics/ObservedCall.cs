using System.Diagnostics;
using System.Text.Json;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Client;

/// <summary>
/// The span and the durations of one unary call, with OpenTelemetry's names for database and RPC clients. Keys and
/// values are never recorded.
/// </summary>
internal sealed class ObservedCall
{
    private const string DatabaseSystem = "kvstore";

    private readonly Telemetry _telemetry;
    private readonly string _method;
    private readonly string _operation;
    private readonly Activity? _span;
    private readonly long _started = Stopwatch.GetTimestamp();
    private EndpointName? _endpoint;
    private long? _sentAt;

    public ObservedCall(Telemetry telemetry, string path)
    {
        _telemetry = telemetry;
        _method = path[1..];
        _operation = path[(path.LastIndexOf('/') + 1)..];
        _span = Telemetry.Source.StartActivity(
            _operation,
            ActivityKind.Client,
            default(ActivityContext),
            [
                new("db.system.name", DatabaseSystem),
                new("db.operation.name", _operation),
                new("rpc.system.name", "grpc"),
                new("rpc.method", _method),
            ]
        );
    }

    /// <summary>The header that makes the member's span a child of this one (W3C Trace Context).</summary>
    public string? TraceParent => _span is { IdFormat: ActivityIdFormat.W3C } ? _span.Id : null;

    public void OnSending(EndpointName endpoint)
    {
        _endpoint = endpoint;
        _sentAt = Stopwatch.GetTimestamp();
    }

    public void EndAttempt(GrpcException failure)
    {
        // Do not record an attempt that was never sent. Even an endpoint that looks connected may refuse a new
        // connection.
        if (failure.NeverSent)
            _sentAt = null;
        EndAttempt(failure.Code);
    }

    private void EndAttempt(StatusCode code)
    {
        if (_sentAt is not { } sentAt)
            return;
        _sentAt = null;
        var tags = TagsOf(code);
        tags.Add("rpc.system.name", "grpc");
        tags.Add("rpc.method", _method);
        tags.Add("rpc.response.status_code", NameOf(code));
        _telemetry.Attempts.Record(Stopwatch.GetElapsedTime(sentAt).TotalSeconds, tags);
    }

    public void End(Exception? failure)
    {
        var code = failure switch
        {
            null => StatusCode.OK,
            GrpcException known => known.Code,
            OperationCanceledException => StatusCode.Canceled,
            _ => StatusCode.Unknown,
        };
        EndAttempt(code);
        var tags = TagsOf(code);
        tags.Add("db.system.name", DatabaseSystem);
        tags.Add("db.operation.name", _operation);
        tags.Add("db.response.status_code", NameOf(code));
        _telemetry.Operations.Record(Stopwatch.GetElapsedTime(_started).TotalSeconds, tags);
        if (_span is null)
            return;
        foreach (var (name, value) in tags)
            _span.SetTag(name, value);
        _span.SetTag("rpc.response.status_code", NameOf(code));
        if (failure is not null)
            _span.SetStatus(ActivityStatusCode.Error, failure.Message);
        _span.Dispose();
    }

    private TagList TagsOf(StatusCode code)
    {
        var tags = Telemetry.TagsOf(_endpoint);
        if (code != StatusCode.OK)
            tags.Add("error.type", NameOf(code));
        return tags;
    }

    /// <summary>The code's name in the gRPC specification.</summary>
    private static string NameOf(StatusCode code) =>
        code switch
        {
            StatusCode.OK => "OK",
            StatusCode.Canceled => "CANCELLED",
            _ => JsonNamingPolicy.SnakeCaseUpper.ConvertName(code.ToString()),
        };
}
