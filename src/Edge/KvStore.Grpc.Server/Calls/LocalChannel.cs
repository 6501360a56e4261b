using System.IO.Pipelines;
using System.Net;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Calls this process's own services in memory, with Grpc.Net.Client. The call goes through the usual middleware and
/// checks, but uses no socket or TLS. It has the address and the client certificate of the request that causes it.
/// Disposing the channel ends the call and waits for the handler.
/// </summary>
public sealed class LocalChannel : IAsyncDisposable
{
    /// <summary>
    /// Shared by all calls, because creating a Grpc.Net.Client channel costs more than a call. The address is a dummy.
    /// </summary>
    private static readonly CallInvoker _invoker = GrpcChannel
        .ForAddress("http://local", new GrpcChannelOptions { HttpHandler = new Switch(), MaxReceiveMessageSize = null })
        .CreateCallInvoker();

    private static readonly AsyncLocal<Handler?> _current = new();

    private readonly Handler _handler;

    private LocalChannel(
        GrpcMiddleware middleware,
        IHeaderDictionary metadata,
        HttpContext origin,
        CancellationToken cancellationToken
    )
    {
        IHeaderDictionary headers = new HeaderDictionary();
        headers.ContentType = GrpcHeaders.ContentType;
        foreach (var (name, values) in metadata)
        {
            if (!GrpcHeaders.IsReserved(name))
                headers[name] = values;
        }

        _handler = new Handler(middleware, headers, new LocalExchange(origin, cancellationToken), origin);
    }

    /// <summary>
    /// The invoker for this channel's call, with or without a generated client. Get it right before the call, in the
    /// same asynchronous method.
    /// </summary>
    public CallInvoker Invoker
    {
        get
        {
            _current.Value = _handler;
            return _invoker;
        }
    }

    /// <summary>Opens a channel for a client that connected with another protocol than gRPC.</summary>
    /// <param name="middleware">The middleware that answers the call.</param>
    /// <param name="metadata">Headers with names in lower case. Headers of the transport are not sent.</param>
    /// <param name="timeout">The caller's timeout in the form of `grpc-timeout`; null for no limit.</param>
    /// <param name="origin">The request that causes the call. The call ends with it.</param>
    public static LocalChannel Open(
        GrpcMiddleware middleware,
        IHeaderDictionary metadata,
        string? timeout,
        HttpContext origin
    )
    {
        var channel = new LocalChannel(middleware, metadata, origin, origin.RequestAborted);
        channel._handler.Headers.GrpcTimeout = timeout;
        return channel;
    }

    /// <summary>
    /// Opens a channel for a call on behalf of the caller of <paramref name="outer"/>, with its metadata and
    /// certificate.
    /// </summary>
    public static LocalChannel Open(GrpcCall outer, CancellationToken cancellationToken)
    {
        var channel = new LocalChannel(outer.Middleware, outer.Http.Request.Headers, outer.Http, cancellationToken);
        channel._handler.Outer = outer;
        return channel;
    }

    /// <summary>The server's side of the call; null until its handler runs.</summary>
    public GrpcCall? Call => _handler.Call;

    /// <summary>
    /// The call's <see cref="GrpcCall.MayHaveEffect"/>, for handling a failure on the caller's side of the channel.
    /// </summary>
    public bool MayHaveEffect => _handler.Call is { MayHaveEffect: true };

    /// <summary>
    /// Writes the answer, converted to the client's protocol, while its memory is still charged to the call.
    /// </summary>
    public async ValueTask PassOnAsync(
        PipeWriter reader,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    ) => await AnswerChunks.WriteAsync(reader, body, _handler.Exchange.Answer, cancellationToken).ConfigureAwait(false);

    public ValueTask DisposeAsync() => _handler.EndAsync();

    /// <summary>Routes each call of the shared invoker to the handler of the channel that made the call.</summary>
    private sealed class Switch : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        ) => _current.Value!.SendAsync(request, cancellationToken);
    }

    /// <summary>Does for a local call what SocketsHttpHandler does for a connection.</summary>
    private sealed class Handler(
        GrpcMiddleware middleware,
        IHeaderDictionary headers,
        LocalExchange exchange,
        HttpContext origin
    )
    {
        private Task _running = Task.CompletedTask;
        private HttpContext? _context;

        public GrpcCall? Call => _context?.Features.Get<IHttpRequestLifetimeFeature>() as GrpcCall;

        public LocalExchange Exchange => exchange;

        public IHeaderDictionary Headers => headers;

        public GrpcCall? Outer { get; set; }

        public async ValueTask EndAsync()
        {
            if (!_running.IsCompleted)
                exchange.Abort();
            await exchange.CompleteClientAsync().ConfigureAwait(false);
            await _running.ConfigureAwait(false);
            exchange.Release();
        }

        public async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var response = new HttpResponseMessage
            {
                Version = HttpVersion.Version20,
                RequestMessage = request,
                Content = new StreamContent(exchange.ResponseBody.AsStream()),
            };
            _ = exchange.TakeRequestAsync(request.Content!);
            // The handler must not run before `_running` is set: the code that it calls may dispose the channel.
            var isSet = new TaskCompletionSource();
            _context = Context(request.RequestUri!.AbsolutePath);
            _running = RunAsync(_context, response, isSet.Task);
            isSet.SetResult();
            await exchange.Begun.WaitAsync(cancellationToken).ConfigureAwait(false);
            foreach (var (name, values) in exchange.Headers)
            {
                if (!response.Headers.TryAddWithoutValidation(name, values.AsEnumerable()))
                    response.Content.Headers.TryAddWithoutValidation(name, values.AsEnumerable());
            }

            return response;
        }

        private async Task RunAsync(HttpContext context, HttpResponseMessage response, Task start)
        {
            await start.ConfigureAwait(false);
            try
            {
                await middleware
                    .InvokeAsync(
                        context,
                        static _ =>
                            throw new InvalidOperationException("a local call needs a method of the service table"),
                        Outer
                    )
                    .ConfigureAwait(false);
                foreach (var (name, values) in exchange.Trailers)
                    response.TrailingHeaders.TryAddWithoutValidation(name, values.AsEnumerable());
            }
            finally
            {
                await exchange.CompleteServerAsync().ConfigureAwait(false);
            }
        }

        private DefaultHttpContext Context(string path)
        {
            var features = new FeatureCollection();
            features.Set<IHttpRequestFeature>(
                new HttpRequestFeature
                {
                    Protocol = HttpProtocol.Http2,
                    Method = HttpMethods.Post,
                    Scheme = "http",
                    Path = path,
                    Headers = headers,
                }
            );
            features.Set<IRequestBodyPipeFeature>(exchange);
            features.Set<IHttpResponseFeature>(exchange);
            features.Set<IHttpResponseBodyFeature>(exchange);
            features.Set<IHttpResponseTrailersFeature>(exchange);
            features.Set<IHttpRequestLifetimeFeature>(exchange);
            features.Set(exchange);
            if (origin.Features.Get<IHttpConnectionFeature>() is { } connection)
                features.Set(connection);
            if (origin.Features.Get<ITlsConnectionFeature>() is { } tls)
                features.Set(tls);
            return new DefaultHttpContext(features);
        }
    }
}
