using System.Globalization;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;

namespace KvStore.Grpc.Server;

/// <summary>
/// Runs in front of Grpc.AspNetCore to give the answers that etcd's clients expect. It finds the method by its path,
/// refuses malformed calls with the errors of Go's server, runs valid calls, and writes their status. Other requests go
/// on down the pipeline: HTTP/1.1, and HTTP/2 with another content type and an unknown path.
/// </summary>
public sealed class GrpcMiddleware
{
    private static readonly StringValues[] _codeTexts =
    [
        .. Enumerable
            .Range(0, MethodCounters.CodeCount)
            .Select(code => new StringValues(code.ToString(CultureInfo.InvariantCulture))),
    ];

    private readonly GrpcServiceTable _table;
    private long _bytesReceived;
    private long _bytesSent;
    private long _callsInFlight;

    public GrpcMiddleware(GrpcServiceTable table, GrpcMiddlewareOptions options)
    {
        _table = table;
        Options = options;
    }

    public GrpcMiddlewareOptions Options { get; }

    public GrpcServiceTable Table => _table;

    /// <summary>Bytes of all request messages, with their prefixes.</summary>
    public long BytesReceived => Interlocked.Read(ref _bytesReceived);

    /// <summary>Bytes of all response messages, with their prefixes.</summary>
    public long BytesSent => Interlocked.Read(ref _bytesSent);

    public long CallsInFlight => Interlocked.Read(ref _callsInFlight);

    public Task InvokeAsync(HttpContext context, RequestDelegate next) => InvokeAsync(context, next, outer: null);

    internal Task InvokeAsync(HttpContext context, RequestDelegate next, GrpcCall? outer)
    {
        var features = context.Features;
        var request = features.Find<IHttpRequestFeature>()!;
        if (!HttpProtocol.IsHttp2(request.Protocol))
            return PassOn(context, next);
        features.Find<CallBacklog>()?.OnBegun();

        // CONNECT has no path.
        var path = request.Path ?? "";
        var headers = request.Headers;
        string? contentType = headers.ContentType;
        var isMethod = _table.TryFind(path, out var entry);
        if (!GrpcHeaders.IsGrpcContentType(contentType))
        {
            if (!isMethod)
                return PassOn(context, next);
            var invalidType = GrpcTexts.InvalidContentType(contentType ?? "");
            return Refuse(context, StatusCodes.Status415UnsupportedMediaType, invalidType);
        }
        if (!HttpMethods.IsPost(request.Method))
            return Refuse(context, StatusCodes.Status405MethodNotAllowed, GrpcTexts.NotPost(request.Method));
        if (entry is null)
            return Refuse(context, StatusCodes.Status200OK, _table.UnknownPath(path));

        if (
            !TryReadTimeout(headers, out var timeout, out var refusal)
            || !TryReadMetadata(headers, out var headerBytes, out refusal)
        )
            return Refuse(context, StatusCodes.Status400BadRequest, refusal);
        return RunAsync(
            _table.NewCall(
                new CallStart
                {
                    Middleware = this,
                    Http = context,
                    Headers = headers,
                    ContentType = contentType!,
                    Entry = outer is null ? entry : entry.Uncounted(),
                    Timeout = timeout,
                    Outer = outer,
                    Memory = features.Find<ConnectionMemory>(),
                    HeaderBytes = headerBytes + TargetBytes(request),
                }
            )
        );
    }

    private static Task PassOn(HttpContext context, RequestDelegate next) =>
        ConnectionMemory.Of(context) is { } memory ? PassOnAsync(context, next, memory) : next(context);

    private static async Task PassOnAsync(HttpContext context, RequestDelegate next, ConnectionMemory memory)
    {
        TryReadMetadata(context.Request.Headers, out var headerBytes, out _);
        headerBytes += TargetBytes(context.Features.Find<IHttpRequestFeature>()!);
        memory.BeginCall(headerBytes);
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            memory.EndCall(context.Request.Headers, headerBytes);
        }
    }

    /// <summary>The length of the path and query, which can be as large as headers.</summary>
    private static int TargetBytes(IHttpRequestFeature request) => request.RawTarget?.Length ?? 0;

    internal void OnReceived(long bytes) => Interlocked.Add(ref _bytesReceived, bytes);

    internal void OnSent(long bytes) => Interlocked.Add(ref _bytesSent, bytes);

    // One asynchronous method for the whole call: each further one would allocate its state when the call waits.
    private async Task RunAsync(GrpcCall call)
    {
        Begin(call);
        var status = CheckCall(call);
        if (status.IsOK)
        {
            try
            {
                await call.RunMethodAsync().ConfigureAwait(false);
                await call.EndAnswerAsync().ConfigureAwait(false);
                status = call.MethodStatus;
            }
            catch (Exception failure)
            {
                status = call.StatusOf(failure);
            }
        }

        End(call, status);
    }

    private void Begin(GrpcCall call)
    {
        Interlocked.Increment(ref _callsInFlight);
        call.Entry.Counters.OnStarted();
        call.Span = CallSpans.Begin(call);
        call.Memory?.BeginCall(call.HeaderBytes);
    }

    private GrpcStatus CheckCall(GrpcCall call)
    {
        // A zero timeout means that the caller has given up, so the request must have no effect, as in Go's server.
        if (call.Timeout == TimeSpan.Zero)
            return new GrpcStatus(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded);
        if (call.Memory is { HasTooMuch: true })
        {
            Options.OnConnectionFull?.Invoke();
            return RequestBudget.TooManyRequests;
        }

        var encoding = call.Headers.GrpcEncoding;
        if (
            encoding.Count > 0
            && encoding[0] is { Length: > 0 } name
            && name is not ("identity" or GzipMessage.Encoding)
        )
            return GrpcTexts.NoDecompressor(name, isServer: true);
        return Options.Admit?.Invoke(call) ?? GrpcStatus.OK;
    }

    private void End(GrpcCall call, in GrpcStatus status)
    {
        call.Release();
        call.Entry.Counters.OnHandled(status.Code);
        Interlocked.Decrement(ref _callsInFlight);
        var statusHeaders = call.StatusHeaders();
        WriteStatus(statusHeaders, call.StatusForClient(status));
        if (call.Trailers is { } trailers)
        {
            foreach (var (name, value) in trailers)
                statusHeaders.Append(name, value);
        }

        CallSpans.End(call.Span, status);
        Options.OnFinished?.Invoke(call, status);
        call.ReleaseRequest();
        call.Memory?.EndCall(call.Headers, call.HeaderBytes);
    }

    private static void WriteStatus(IHeaderDictionary target, in GrpcStatus status)
    {
        target.GrpcStatus = CodeText(status.Code);
        // Like Go's server, send the text even if it is empty. Some clients treat an answer without it as incomplete
        // (Erlang's eetcd).
        target.GrpcMessage = PercentEncoding.Encode(status.Message);
    }

    private static StringValues CodeText(StatusCode code) =>
        _codeTexts[(uint)code < (uint)_codeTexts.Length ? (int)code : (int)StatusCode.Unknown];

    private static Task Refuse(HttpContext context, int httpStatus, in GrpcStatus status)
    {
        context.Response.StatusCode = httpStatus;
        context.Response.ContentType = GrpcHeaders.ContentType;
        WriteStatus(context.Response.Headers, status);
        return Task.CompletedTask;
    }

    private static bool TryReadTimeout(IHeaderDictionary headers, out TimeSpan? timeout, out GrpcStatus refusal)
    {
        timeout = null;
        refusal = default;
        var header = headers.GrpcTimeout;
        if (header.Count == 0 || header[0] is not { } value)
            return true;
        if (!TimeoutGrammar.TryParse(value, out var allowed, out var reason))
        {
            refusal = GrpcTexts.MalformedTimeout(reason);
            return false;
        }

        timeout = allowed;
        return true;
    }

    // Like Go's server, check the binary headers of all calls here. Otherwise each handler that reads one would have to
    // check it.
    private static bool TryReadMetadata(IHeaderDictionary headers, out int bytes, out GrpcStatus refusal)
    {
        bytes = 0;
        refusal = default;
        foreach (var (name, values) in headers)
        {
            foreach (var value in values)
                bytes += name.Length + (value?.Length ?? 0);
            if (!name.EndsWith(GrpcHeaders.BinarySuffix, StringComparison.OrdinalIgnoreCase))
                continue;
            foreach (var value in values)
            {
                if (BinaryMetadata.FaultIn(value ?? "") is >= 0 and var fault)
                {
                    refusal = GrpcTexts.MalformedBinary(name.ToLowerInvariant(), value!, fault);
                    return false;
                }
            }
        }

        return true;
    }
}
