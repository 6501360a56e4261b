using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf.Reflection;
using Grpc.Core;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Primitives;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Api;

/// <summary>
/// etcd's services as JSON over HTTP. Each request becomes a gRPC call in memory, so the same limits, checks, errors
/// and counters apply. The call has the connection's certificate, which <see cref="CallerIdentity"/> accepts as a login
/// only if the operator has listed it.
/// </summary>
/// <param name="middleware">The middleware that answers gRPC on the same port.</param>
public sealed class JsonGateway(GrpcMiddleware middleware)
{
    /// <summary>
    /// Sizes the body limit: base64 adds a third, and the rest allows for names, whitespace and escapes.
    /// </summary>
    private const int BodyBytesPerMessageByte = 2;

    /// <summary>Memory of the pipes and tasks between an HTTP stream and its in-process call.</summary>
    private const int StreamBytes = 32 << 10;

    /// <summary>
    /// How long an endless stream goes on after its client has closed its sending side. The client may be gone, or it
    /// may be a script that waits for the first answers.
    /// </summary>
    private static readonly TimeSpan _halfClosedStreamTime = TimeSpan.FromSeconds(1);

    private static readonly GrpcStatus _notFound = new(StatusCode.NotFound, "Not Found");
    private static readonly GrpcStatus _methodNotAllowed = new(StatusCode.Unimplemented, "Method Not Allowed");

    private readonly int _bodyBytesMax = checked(middleware.Options.ReceiveBytesMax * BodyBytesPerMessageByte);

    /// <summary>Answers a request whose path begins with /v3/, also over a WebSocket.</summary>
    public Task AnswerAsync(HttpContext http, string path) =>
        JsonSocket.IsAskedFor(http.Request)
            ? JsonSocket.AnswerAsync(http, post => AnswerPostAsync(post, path))
            : AnswerPostAsync(http, path);

    /// <summary>The JSON request that has caused a call, also a nested one. Null for a gRPC client's call.</summary>
    internal static HttpContext? RequestOf(GrpcCall call)
    {
        while (call.Outer is { } outer)
            call = outer;
        var origin = call.Origin;
        return origin == call.Http ? null : origin;
    }

    private async Task AnswerPostAsync(HttpContext http, string path)
    {
        if (!GatewayRoutes.All.TryGetValue(path, out var method))
        {
            await WriteErrorAsync(http, _notFound).ConfigureAwait(false);
            return;
        }

        var replaces = TryReplaceMethod(http.Request, out var named);
        if (!HttpMethods.IsPost(named))
        {
            await WriteErrorAsync(http, _methodNotAllowed).ConfigureAwait(false);
            return;
        }

        var memory = ConnectionMemory.Of(http);
        var callBytes = method.IsServerStreaming ? StreamBytes : 0;
        memory?.Add(callBytes);
        try
        {
            LiftBodyLimits(http);
            await CallAsync(http, method, replaces ? PipeReader.Create(Stream.Null) : http.Request.BodyReader)
                .ConfigureAwait(false);
        }
        catch (GatewayException refused) when (!http.Response.HasStarted)
        {
            await WriteErrorAsync(http, refused.Status).ConfigureAwait(false);
        }
        catch (Exception gone)
            when (gone is OperationCanceledException or IOException && http.RequestAborted.IsCancellationRequested)
        {
            // The client is gone, and the call ended with its request.
        }
        finally
        {
            memory?.Add(-callBytes);
        }
    }

    private async Task CallAsync(HttpContext http, MethodDescriptor method, PipeReader body)
    {
        var metadata = GatewayHeaders.Metadata(http.Request.Headers);
        var timeout = GatewayHeaders.Timeout(http.Request.Headers);
        using var values = new JsonObjectReader(body, _bodyBytesMax) { Hold = HoldFor(http), Abort = http.Abort };
        // Read a non-streaming request before the call begins, so that an invalid one has no effect.
        ReadOnlyMemory<byte> request = default;
        if (!method.IsClientStreaming && await values.NextAsync(http.RequestAborted).ConfigureAwait(false) is { } json)
            request = JsonRequest.Encode(method.InputType, json);
        var call = LocalCall.Open(middleware, $"/{method.Service.FullName}/{method.Name}", metadata, timeout, http);
        await using (call.ConfigureAwait(false))
        {
            if (!method.IsServerStreaming)
                await AnswerOnceAsync(http, method, call, request).ConfigureAwait(false);
            else
                await StreamAsync(http, method, call, values, request).ConfigureAwait(false);
        }
    }

    private Func<CancellationToken, ValueTask<HeldRequest>>? HoldFor(HttpContext http)
    {
        if (middleware.Options.Requests is not { } budget || ConnectionMemory.Of(http) is null)
            return null;
        // Reserve memory for the JSON text and its copies, in addition to what the gRPC call reserves.
        var bytes = Math.Min(http.Request.ContentLength ?? _bodyBytesMax, _bodyBytesMax) * 3 / 2;
        return async cancellationToken =>
        {
            try
            {
                return await budget
                    .TakeAsync(http, Math.Min(bytes, budget.RequestBytesMax), cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (GrpcException refused)
            {
                throw new GatewayException(refused.Status.Code, refused.Status.Message);
            }
        };
    }

    /// <summary>
    /// As in grpc-gateway, the POST of an HTML form can name another method in a header. The body then holds the form's
    /// fields, not a JSON message.
    /// </summary>
    private static bool TryReplaceMethod(HttpRequest request, out string method)
    {
        method = request.Method;
        var named = request.Headers["X-HTTP-Method-Override"].ToString();
        if (
            named.Length == 0
            || !HttpMethods.IsPost(method)
            || request.ContentType != "application/x-www-form-urlencoded"
        )
            return false;
        method = named;
        return true;
    }

    private static ByteWriter JsonOf(MethodDescriptor method, in ReadOnlySequence<byte> answer)
    {
        var json = new ByteWriter();
        json.Reserve(answer.Length * 3 / 2);
        if (method.IsServerStreaming)
            JsonResponse.WriteResult(json, method.OutputType, answer);
        else
            JsonResponse.Write(json, method.OutputType, answer);
        return json;
    }

    private static async Task AnswerOnceAsync(
        HttpContext http,
        MethodDescriptor method,
        LocalCall call,
        ReadOnlyMemory<byte> request
    )
    {
        ByteWriter body;
        try
        {
            body = await call.AskAsync(request, answer => JsonOf(method, answer)).ConfigureAwait(false);
        }
        catch (RpcException refused)
        {
            await WriteErrorAsync(http, refused.Status.ToStatus()).ConfigureAwait(false);
            return;
        }

        BeginAnswer(http);
        http.Response.ContentLength = body.WrittenCount;
        await call.PassOnAsync(http.Response.BodyWriter, body.WrittenMemory, http.RequestAborted).ConfigureAwait(false);
        body.Release();
    }

    /// <summary>Answers are sent while requests still arrive. The end of the requests does not end a watch.</summary>
    private static async Task StreamAsync(
        HttpContext http,
        MethodDescriptor method,
        LocalCall call,
        JsonObjectReader values,
        ReadOnlyMemory<byte> request
    )
    {
        // End Watch and Observe soon after the client half-closes. Other streams end by themselves.
        using var wait = method.Name is "Watch" or "Observe" ? HalfClose.EndsWait(http, _halfClosedStreamTime) : null;
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        var sending = SendAsync(call, method, values, request, ending.Token);
        try
        {
            while (await call.ReceiveAsync(answer => JsonOf(method, answer)).ConfigureAwait(false) is { } line)
            {
                if (!http.Response.HasStarted)
                    BeginAnswer(http);
                // The line and its copy in the connection's buffers wait for the client. Small events grow most.
                call.ChargeAtLeast((long)line.Capacity + line.WrittenCount);
                if (!await TrySendAsync(http, line).ConfigureAwait(false))
                    return;
            }
        }
        catch (RpcException ended)
        {
            await EndWithErrorAsync(http, ended.Status.ToStatus()).ConfigureAwait(false);
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await sending.ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Sends the request that was read before, or all requests in the body. As in etcd, an invalid request ends only
    /// the sending; the stream continues without it.
    /// </summary>
    private static async Task SendAsync(
        LocalCall call,
        MethodDescriptor method,
        JsonObjectReader values,
        ReadOnlyMemory<byte> request,
        CancellationToken cancellationToken
    )
    {
        try
        {
            if (!method.IsClientStreaming)
                call.SendOnly(request.Span);
            var takesMore = method.IsClientStreaming;
            while (takesMore && await values.NextAsync(cancellationToken).ConfigureAwait(false) is { } json)
            {
                var next = JsonRequest.Encode(method.InputType, json);
                takesMore = await call.TrySendAsync(next, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception ended) when (ended is GatewayException or OperationCanceledException or IOException)
        {
            // Ignored: the answers show how the call ended.
        }
        finally
        {
            call.CompleteRequests();
        }
    }

    private static async Task EndWithErrorAsync(HttpContext http, GrpcStatus status)
    {
        if (!http.Response.HasStarted)
        {
            http.Response.StatusCode = GatewayStatus.Http(status.Code);
            http.Response.ContentType = "application/json";
        }

        var line = new ByteWriter();
        JsonResponse.WriteStreamError(line, status);
        await TrySendAsync(http, line).ConfigureAwait(false);
    }

    /// <summary>
    /// Sends a whole line in one write, so that it is one chunk of HTTP/1.1. Some clients take each chunk for a message
    /// (Python's etcd3gw). Returns false when the client accepts no more.
    /// </summary>
    private static async ValueTask<bool> TrySendAsync(HttpContext http, ByteWriter line)
    {
        var sent = await http
            .Response.BodyWriter.WriteAsync(line.WrittenMemory, http.RequestAborted)
            .ConfigureAwait(false);
        line.Release();
        return !sent.IsCompleted;
    }

    private static void BeginAnswer(HttpContext http)
    {
        http.Response.ContentType = "application/json";
        http.Response.Headers["Grpc-Metadata-Content-Type"] = GrpcHeaders.ContentType;
    }

    private static async Task WriteErrorAsync(HttpContext http, GrpcStatus status)
    {
        http.Response.StatusCode = GatewayStatus.Http(status.Code);
        http.Response.ContentType = "application/json";
        if (status.Code == StatusCode.Unauthenticated)
            http.Response.Headers.WWWAuthenticate = status.Message;
        var body = new ArrayBufferWriter<byte>(256);
        JsonResponse.WriteError(body, status);
        http.Response.ContentLength = body.WrittenCount;
        if (!HttpMethods.IsHead(http.Request.Method))
            await http.Response.BodyWriter.WriteAsync(body.WrittenMemory, http.RequestAborted).ConfigureAwait(false);
    }

    // A stream of requests has no length limit; each value in it has its own.
    private static void LiftBodyLimits(HttpContext http)
    {
        if (http.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
            size.MaxRequestBodySize = null;
    }
}
