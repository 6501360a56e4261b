using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// The in-memory HTTP/2 stream of a <see cref="LocalCall"/>: two pipes for the bodies, and the request features that
/// the middleware needs. The pipes are as small as a connection's window, which gives backpressure.
/// </summary>
internal sealed class LocalExchange
    : HttpResponseFeature,
        IRequestBodyPipeFeature,
        IHttpResponseBodyFeature,
        IHttpResponseTrailersFeature,
        IHttpRequestLifetimeFeature
{
    /// <summary>
    /// Memory for a large answer as a multiple of its size. The caller collects it from the pipe and converts it into
    /// text, in a buffer that grows by doubling.
    /// </summary>
    public const int CopiesOfAnswer = 4;

    private readonly Pipe _request = new();
    private readonly Pipe _response = new();
    private readonly CancellationTokenSource _aborting;
    private readonly HttpContext _origin;
    private SharedBudget? _budget;
    private bool _hasStarted;

    /// <param name="origin">The request that causes the call.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    public LocalExchange(HttpContext origin, CancellationToken cancellationToken)
    {
        _origin = origin;
        _aborting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        RequestAborted = _aborting.Token;
    }

    /// <summary>The client's request that causes the call, directly or through other calls in memory.</summary>
    public HttpContext Origin => _origin.Features.Get<LocalExchange>()?.Origin ?? _origin;

    public PipeWriter RequestBody => _request.Writer;

    public PipeReader ResponseBody => _response.Reader;

    public PipeReader Reader => _request.Reader;

    public IHeaderDictionary Trailers { get; set; } = new HeaderDictionary();

    public override bool HasStarted => _hasStarted;

    /// <summary>Where the status is once the handler has ended. A call without an answer has no trailers.</summary>
    public IHeaderDictionary StatusHeaders => _hasStarted ? Trailers : Headers;

    public PipeWriter Writer => _response.Writer;

    public CancellationToken RequestAborted { get; set; }

    // Unused: the middleware writes to the pipe.
    Stream IHttpResponseBodyFeature.Stream => Body;

    /// <summary>The call in a context of <see cref="NewContext"/>; null unless its handler has begun.</summary>
    public static GrpcCall? CallOf(HttpContext context) =>
        context.Features.Get<IHttpRequestLifetimeFeature>() as GrpcCall;

    /// <summary>The request that the middleware gets, with the address and the certificate of the origin.</summary>
    public HttpContext NewContext(string path, IHeaderDictionary metadata, string? timeout)
    {
        IHeaderDictionary headers = new HeaderDictionary();
        foreach (var (name, values) in metadata)
        {
            if (!GrpcHeaders.IsReserved(name))
                headers[name] = values;
        }

        headers.ContentType = GrpcHeaders.ContentType;
        headers.GrpcTimeout = timeout;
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
        features.Set<IRequestBodyPipeFeature>(this);
        features.Set<IHttpResponseFeature>(this);
        features.Set<IHttpResponseBodyFeature>(this);
        features.Set<IHttpResponseTrailersFeature>(this);
        features.Set<IHttpRequestLifetimeFeature>(this);
        features.Set(this);
        if (_origin.Features.Get<IHttpConnectionFeature>() is { } connection)
            features.Set(connection);
        if (_origin.Features.Get<ITlsConnectionFeature>() is { } tls)
            features.Set(tls);
        return new DefaultHttpContext(features);
    }

    public Task StartAsync(CancellationToken cancellationToken = default)
    {
        _hasStarted = true;
        return Task.CompletedTask;
    }

    public Task CompleteAsync() => Task.CompletedTask;

    public void DisableBuffering() { }

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("a local call cannot send files");

    public void Abort() => _aborting.Cancel();

    /// <summary>The call's large answer. Its memory is counted until the answer has been passed on.</summary>
    public BudgetHold? Answer { get; private set; }

    /// <summary>Ends the original request, and with it the call.</summary>
    public void GiveUp() => _origin.Abort();

    /// <summary>Keeps the answer's memory counted after the end of the call.</summary>
    public void Keep(BudgetHold answer, SharedBudget budget)
    {
        Answer = answer;
        _budget = budget;
    }

    /// <summary>Call this when the handler has ended and no longer reads or writes.</summary>
    public void CompleteServer()
    {
        _request.Reader.Complete();
        _response.Writer.Complete();
    }

    /// <summary>Called when both sides have ended.</summary>
    public void Release()
    {
        if (Answer is not null)
            _budget!.GiveBack(Answer);
        _aborting.Dispose();
    }
}
