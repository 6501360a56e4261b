using System.IO.Pipelines;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Data that this server keeps for each call besides the package's <see cref="ServerCallContext"/>: its deadline, its
/// caller, and the memory of its answer. Valid until the handler's task completes. Expensive parts (token, timer,
/// certificate) are created on first use, so a unary call that is answered at once does not pay for them.
/// </summary>
/// <remarks>
/// It replaces the request's lifetime feature. So the package's token is also cancelled at the deadline and, for
/// streams, when the server stops. An application adds its own data in a derived class
/// (<see cref="GrpcServiceTable.NewCall"/>).
/// </remarks>
public class GrpcCall : IHttpRequestLifetimeFeature
{
    /// <summary>
    /// An answer up to this size fits into the buffer of its connection, so it never waits for memory.
    /// </summary>
    public const int SmallAnswerBytes = AnswerChunks.Bytes;

    /// <summary>
    /// The fixed part of the margin in <see cref="TimeUntilCutOff"/>. .NET's timers count on the kernel's coarse clock,
    /// and so fire up to 10 ms early.
    /// </summary>
    private static readonly TimeSpan _marginMin = TimeSpan.FromMilliseconds(25);

    private static readonly GrpcStatus _timedOut = new(StatusCode.Unavailable, "etcdserver: request timed out");

    private readonly GrpcMiddleware _middleware;
    private readonly HttpContext _http;
    private readonly string _contentType;
    private readonly bool _hasPlainType;
    private long _arrived;
    private IHttpRequestLifetimeFeature? _connection;
    private CallClock? _clock;
    private RequestBody? _request;
    private ResponseBody? _response;

    protected internal GrpcCall(in CallStart start)
    {
        _middleware = start.Middleware;
        _http = start.Http;
        _contentType = start.ContentType;
        _hasPlainType = start.ContentType.Length == GrpcHeaders.ContentType.Length;
        Headers = start.Headers;
        Entry = start.Entry;
        Timeout = start.Timeout;
        Outer = start.Outer;
        Memory = start.Memory;
        HeaderBytes = start.HeaderBytes;
        _arrived = start.Middleware.Options.Time.GetTimestamp();
    }

    public static GrpcStatus OutcomeUnknown { get; } =
        new(
            StatusCode.Unavailable,
            "kvstore: the request may have been applied, but its response was lost or is too large"
        );

    public RpcMethod Method => Entry.Method;

    /// <summary>
    /// True if a service makes this call to answer another one. As in etcd, it does not count as a client's call.
    /// </summary>
    public bool IsNested => Outer is not null;

    /// <summary>For a nested call, the call that it helps to answer; otherwise null.</summary>
    public GrpcCall? Outer { get; }

    /// <summary>
    /// The encoded request of a unary call, once it is read. Valid until <see cref="GrpcMiddlewareOptions.OnFinished"/>
    /// returns.
    /// </summary>
    public ReadOnlySpan<byte> Request => _request is null ? default : _request.Message.Span;

    /// <summary>True if the next message of a stream has arrived, so that reading it neither waits nor fails.</summary>
    public bool HasNextRequest => _request is { HasNext: true };

    /// <summary>The bytes of all answers so far, with their prefixes.</summary>
    public long AnswerBytes => _response?.Bytes ?? 0;

    /// <summary>The timeout that the caller sent; null for no limit.</summary>
    public TimeSpan? Timeout { get; }

    /// <summary>The time left until the deadline; never negative.</summary>
    public TimeSpan? RemainingTime
    {
        get
        {
            if (Timeout is not { } timeout)
                return null;
            if (_clock is { IsTimeOver: true })
                return TimeSpan.Zero;
            var left = timeout - _middleware.Options.Time.GetElapsedTime(_arrived);
            return left > TimeSpan.Zero ? left : TimeSpan.Zero;
        }
    }

    /// <summary>
    /// The time left until this server ends the call: <see cref="RemainingTime"/> and a margin, so that the client's
    /// own timer fires first. The margin grows by 0.1 % of the timeout, which is as far as the rates of two clocks
    /// under NTP can differ. Use it as the timeout of a call that is passed on.
    /// </summary>
    public TimeSpan? TimeUntilCutOff => RemainingTime + _marginMin + (Timeout / 1000);

    /// <summary>
    /// The duration of the call for logs and metrics, without the time in <see cref="DelayAnswerAsync"/>.
    /// </summary>
    public TimeSpan Elapsed => _middleware.Options.Time.GetElapsedTime(_arrived);

    /// <summary>The timestamp at which the call began, plus the time in <see cref="DelayAnswerAsync"/>.</summary>
    public long Arrived => _arrived;

    /// <summary>
    /// Set this before the request is passed on to change something. From then on, an unexpected failure ends the call
    /// with <see cref="OutcomeUnknown"/>, because clients take any other code for a refusal.
    /// </summary>
    public bool MayHaveEffect { get; set; }

    /// <summary>
    /// The largest answer to a command that there is memory for now. Any thread, while the handler waits.
    /// </summary>
    public long CommandAnswerBytesFree => _middleware.Options.Answers.CommandBytesFree / MemoryOf(1);

    /// <summary>
    /// Cancelled when the caller disconnects, at the deadline and, for streams, when the server stops.
    /// </summary>
    public CancellationToken CancellationToken =>
        (_clock ??= new CallClock(_middleware.Options, TimeUntilCutOff, StopsWithServer, Aborted)).Token;

    public EndPoint? RemoteEndPoint =>
        _http.Features.Get<IHttpConnectionFeature>() is { RemoteIpAddress: { } address } connection
            ? new IPEndPoint(address, connection.RemotePort)
            : null;

    /// <summary>The address of this server that the caller used.</summary>
    public IPEndPoint? LocalEndPoint =>
        _http.Features.Get<IHttpConnectionFeature>() is { LocalIpAddress: { } address } connection
            ? new IPEndPoint(address, connection.LocalPort)
            : null;

    /// <summary>The caller's verified certificate, or null. The connection owns it.</summary>
    public X509Certificate2? PeerCertificate => _http.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;

    /// <summary>The underlying HTTP request, for everything that this type does not offer.</summary>
    public HttpContext Http => _http;

    /// <summary>
    /// The request that the client sent. It differs from <see cref="Http"/> for a call through a
    /// <see cref="LocalChannel"/>.
    /// </summary>
    public HttpContext Origin => LocalExchange?.Origin ?? _http;

    /// <summary>
    /// The certificate of the client's connection, for logs. Only <see cref="PeerCertificate"/> may identify a user.
    /// </summary>
    public X509Certificate2? OriginCertificate => Origin.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;

    internal MethodEntry Entry { get; }

    internal IHeaderDictionary Headers { get; }

    internal int HeaderBytes { get; }

    internal ConnectionMemory? Memory { get; }

    /// <summary>For a stream in memory, the connection of the client that caused it; otherwise null.</summary>
    internal ConnectionMemory? CollectingConnection =>
        Memory is null && Method.Shape != RpcShape.Unary ? ConnectionMemory.Of(Origin) : null;

    internal GrpcMiddleware Middleware => _middleware;

    private bool StopsWithServer => Entry.Method.Shape != RpcShape.Unary && !Entry.OutlivesServer;

    /// <summary>
    /// The first value of a header, with one character per byte (see <see cref="MetadataText"/>); null if missing. The
    /// name must be in lower case.
    /// </summary>
    public string? Header(string name) =>
        Headers.TryGetValue(name, out var values) && values.Count > 0 ? values[0] : null;

    /// <summary>Null if there is no listener for <see cref="CallSpans"/>.</summary>
    internal System.Diagnostics.Activity? Span { get; set; }

    /// <summary>The status for an exception that ended the handler.</summary>
    internal GrpcStatus StatusOf(Exception exception)
    {
        if (exception is GrpcException grpc)
            return grpc.Status;

        var endedFromOutside =
            exception
            is OperationCanceledException
                or ConnectionAbortedException
                or ConnectionResetException
                or IOException;
        if (endedFromOutside && RemainingTime == TimeSpan.Zero)
            return new GrpcStatus(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded);
        if (endedFromOutside && StopsWithServer && _middleware.Options.Stopping.IsCancellationRequested)
            return _middleware.Options.StoppingStatus;
        if (endedFromOutside)
            return new GrpcStatus(StatusCode.Canceled, GrpcTexts.Canceled);

        _middleware.Options.OnUnhandledException?.Invoke(this, exception);
        if (MayHaveEffect)
            return OutcomeUnknown;
        // The heap is limited, by the container or the process's options. Only this call fails; its client can ask for
        // less data.
        return exception is OutOfMemoryException
            ? new GrpcStatus(StatusCode.ResourceExhausted, GrpcTexts.OutOfMemory)
            : new GrpcStatus(StatusCode.Internal, GrpcTexts.InternalError);
    }

    /// <summary>
    /// The status that the client is sent for the outcome of this call. etcd's Go client sends a write again after
    /// DeadlineExceeded or Canceled unless its own timer has fired, and that timer can be late by any amount. So a call
    /// that may have had an effect ends with Unavailable instead, after which the client retries no write.
    /// </summary>
    /// <remarks>
    /// DeadlineExceeded before the caller's deadline stays. A service answers so only for a request that waited for a
    /// leader in vain and is in no log; as with etcd, the client may retry it. Calls in memory keep their status,
    /// because their callers do not retry.
    /// </remarks>
    internal GrpcStatus StatusForClient(in GrpcStatus outcome)
    {
        if (outcome.IsOK || !MayHaveEffect || LocalExchange is not null)
            return outcome;
        return outcome.Code switch
        {
            StatusCode.DeadlineExceeded when RemainingTime == TimeSpan.Zero => _timedOut,
            StatusCode.Canceled => OutcomeUnknown,
            _ => outcome,
        };
    }

    /// <summary>
    /// Whether there is memory to hold an answer of this size until the client has read it (see
    /// <see cref="AnswerBudget"/>). Always true for a small answer. If false, the handler must drop the answer, wait in
    /// <see cref="UntilAnswerFitsAsync"/>, and build it again.
    /// </summary>
    public bool CanHoldAnswer(long bytes)
    {
        if (bytes <= AnswerChunks.Bytes)
            return true;
        if (Answer is null)
        {
            Answer = _middleware.Options.Answers.TryTake(MemoryOf(bytes), Holder.Of(Origin));
            return Answer is not null;
        }
        _middleware.Options.Answers.Resize(Answer, MemoryOf(bytes));
        return true;
    }

    /// <summary>
    /// Waits until there is memory for an answer of this size. False if that takes longer than
    /// <paramref name="limit"/>.
    /// </summary>
    public async ValueTask<bool> UntilAnswerFitsAsync(long bytes, TimeSpan limit)
    {
        Answer ??= await _middleware
            .Options.Answers.TakeAsync(MemoryOf(bytes), Holder.Of(Origin), limit, CancellationToken)
            .ConfigureAwait(false);
        return Answer is not null;
    }

    /// <summary>Gives back the memory that an answer of this size does not need.</summary>
    public void ShrinkAnswer(long bytes)
    {
        if (Answer is not null)
            _middleware.Options.Answers.Resize(Answer, MemoryOf(bytes));
    }

    /// <summary>Gives back the memory of an answer that turned out too small, before the call waits for more.</summary>
    public void DropAnswer()
    {
        if (Answer is not null)
            _middleware.Options.Answers.GiveBack(Answer);
        Answer = null;
    }

    /// <summary>
    /// Await this before a command whose answer may be large. After the command its answer must be sent, so it counts
    /// even if it exceeds the budget. False if the budget stays used up for <paramref name="limit"/>.
    /// </summary>
    public ValueTask<bool> UntilCommandFitsAsync(TimeSpan limit) =>
        _middleware.Options.Answers.IsUsedUp
            ? UntilAnswerFitsAsync(AnswerChunks.Bytes, limit)
            : ValueTask.FromResult(true);

    /// <summary>
    /// Counts the answer to a command as soon as it exists, if it is large. Any thread, while the handler waits.
    /// </summary>
    public void HoldCommandAnswer(long bytes)
    {
        if (bytes > AnswerChunks.Bytes)
            OnLargeAnswer(bytes);
    }

    /// <summary>
    /// Returns an action that ends the call in any case, even while the handler waits for the client. Do not run it
    /// after the handler has returned, because the web server reuses a request's objects for the next one.
    /// </summary>
    public Action GiveUp() => LocalExchange is { } local ? local.GiveUp : _http.Abort;

    /// <summary>
    /// Waits on purpose, as the last step of a unary call. The request no longer fills the connection's flow-control
    /// window. <see cref="Request"/> stays valid, but the handler's <see cref="EncodedRequest"/> does not.
    /// </summary>
    public async Task DelayAnswerAsync(TimeSpan delay, TimeProvider time)
    {
        _request!.Detach();
        var begun = _middleware.Options.Time.GetTimestamp();
        await Task.Delay(delay, time, CancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // A field for the delay would make every call larger. The deadline does not move, because its timer already
        // runs.
        _arrived += _middleware.Options.Time.GetTimestamp() - begun;
    }

    /// <summary>The call of the package's context.</summary>
    public static GrpcCall Of(ServerCallContext context) =>
        (GrpcCall)context.GetHttpContext().Features.Find<IHttpRequestLifetimeFeature>()!;

    CancellationToken IHttpRequestLifetimeFeature.RequestAborted
    {
        get => CancellationToken;
        set => throw new NotSupportedException("the token of a call cannot be replaced");
    }

    void IHttpRequestLifetimeFeature.Abort() => _connection!.Abort();

    /// <summary>
    /// Sends a message in an HTTP/2 frame of its own, as Go's server always does. Some clients expect only one answer
    /// in a frame (Erlang's eetcd).
    /// </summary>
    public async Task WriteFrameAsync<T>(IAsyncStreamWriter<T> responses, T message)
    {
        await BeginFrameAsync(CancellationToken).ConfigureAwait(false);
        await responses.WriteAsync(message).ConfigureAwait(false);
    }

    /// <summary>
    /// Await this before each message that needs an HTTP/2 frame of its own, also before the first one.
    /// </summary>
    public ValueTask BeginFrameAsync(CancellationToken cancellationToken) =>
        _response!.BeginFrameAsync(cancellationToken);

    /// <summary>
    /// Sends messages that were written with <see cref="WriteFlags.BufferHint"/>. Waits if the client reads more slowly
    /// than the server sends.
    /// </summary>
    public ValueTask<FlushResult> FlushAsync() => _response!.FlushAsync(CancellationToken.None);

    /// <summary>The answer has the content type of the request. The package sets only the plain one.</summary>
    internal void KeepContentType()
    {
        if (!_hasPlainType)
            _http.Response.ContentType = _contentType;
    }

    /// <summary>
    /// Without a message, the status is sent in the headers ("Trailers-Only"). Otherwise it follows the messages.
    /// </summary>
    internal IHeaderDictionary StatusHeaders()
    {
        var response = _http.Response;
        if (response.HasStarted)
            return _http.Features.Find<IHttpResponseTrailersFeature>()!.Trailers;
        response.ContentType = _hasPlainType ? GrpcHeaders.ContentType : _contentType;
        return response.Headers;
    }

    /// <summary>The counted memory of a large answer; null for a small one.</summary>
    internal HeldAnswer? Answer { get; private set; }

    /// <summary>
    /// Counts a large answer that was not counted before it was written. That is the answer to a command, which must be
    /// sent because the command is already executed.
    /// </summary>
    internal void OnLargeAnswer(long bytes)
    {
        if (Answer is null)
            Answer = _middleware.Options.Answers.Take(MemoryOf(bytes), Holder.Of(Origin));
        else if (Answer.Bytes < MemoryOf(bytes))
            _middleware.Options.Answers.Resize(Answer, MemoryOf(bytes));
    }

    /// <summary>
    /// Lets Grpc.AspNetCore run the method. From here on, this type provides the request's lifetime and its bodies.
    /// </summary>
    internal Task RunMethodAsync()
    {
        var features = _http.Features;
        _connection = features.Find<IHttpRequestLifetimeFeature>()!;
        _request = new RequestBody(this, features.Find<IRequestBodyPipeFeature>()?.Reader ?? _http.Request.BodyReader);
        _response = new ResponseBody(this, features.Find<IHttpResponseBodyFeature>()!);
        features.Replace<IHttpRequestLifetimeFeature>(this);
        features.Replace<IRequestBodyPipeFeature>(_request);
        features.Replace<IHttpResponseBodyFeature>(_response);
        // The call has its own timer. The package would create one for each call, even if it is answered at once.
        if (Timeout is not null)
            Headers.GrpcTimeout = default;
        return Entry.Run(_http);
    }

    internal ValueTask EndAnswerAsync() => _response!.EndAsync();

    /// <summary>The status with which the method has ended.</summary>
    internal GrpcStatus MethodStatus =>
        StatusOf(_http.Features.Find<IServerCallContextFeature>()!.ServerCallContext.Status);

    internal void ReleaseRequest() => _request?.Release();

    /// <summary>For an exception of a service, the package keeps both the exception and its own status.</summary>
    private GrpcStatus StatusOf(Status status) =>
        status.DebugException switch
        {
            null => new GrpcStatus((StatusCode)(int)status.StatusCode, status.Detail ?? ""),
            InvalidProtocolBufferException when !MayHaveEffect => new GrpcStatus(
                StatusCode.Internal,
                GrpcTexts.UnparsableRequest
            ),
            // The package throws this when a handler writes after the end of the call.
            InvalidOperationException when _clock is { Token.IsCancellationRequested: true } => StatusOf(
                new OperationCanceledException(_clock.Token)
            ),
            var exception => StatusOf(exception),
        };

    internal void Release()
    {
        _clock?.Dispose();
        if (Answer is null)
            return;
        if (LocalExchange is { } local)
            local.Keep(Answer, _middleware.Options.Answers);
        else
            _middleware.Options.Answers.GiveBack(Answer);
    }

    private CancellationToken Aborted => _connection?.RequestAborted ?? _http.RequestAborted;

    private LocalExchange? LocalExchange => _http.Features.Get<LocalExchange>();

    // The answer is in an array whose length is rounded up to a power of two.
    private long MemoryOf(long bytes) => bytes * (LocalExchange is null ? 2 : LocalExchange.CopiesOfAnswer);
}
