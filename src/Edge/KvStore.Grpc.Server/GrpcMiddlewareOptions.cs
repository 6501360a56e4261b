namespace KvStore.Grpc.Server;

/// <summary>Options of the middleware. Read at the start and not changed afterwards.</summary>
public sealed record GrpcMiddlewareOptions
{
    /// <summary>
    /// Maximum size of a request message. As in etcd: max-request-bytes (1.5 MiB) plus 512 KiB. So a slightly too large
    /// request gets the server's own error, not that of the transport.
    /// </summary>
    public int ReceiveBytesMax { get; init; } = 1_572_864 + 524_288;

    /// <summary>The memory budget for large answers. Middlewares that share memory must share the budget.</summary>
    public SharedBudget Answers { get; init; } = SharedBudget.OfProcess(TimeProvider.System);

    /// <summary>
    /// The memory budget for large requests, on connections that <see cref="ClientMemory"/> counts. Null: no limit.
    /// </summary>
    public RequestBudget? Requests { get; init; }

    /// <summary>
    /// Called for each call that is refused because its connection holds too much of <see cref="ClientMemory"/>. Must
    /// be quick.
    /// </summary>
    public Action? OnConnectionFull { get; init; }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Ends the streams when the server stops. Unary calls are completed.</summary>
    public CancellationToken Stopping { get; init; }

    /// <summary>The status of a stream that ends because the server stops.</summary>
    public GrpcStatus StoppingStatus { get; init; } = new(StatusCode.Unavailable, "etcdserver: server stopped");

    /// <summary>
    /// Called before every handler, after the headers were parsed. A status other than OK ends the call. For checks
    /// that apply to all methods, such as learner or no leader. Must be quick and must not block.
    /// </summary>
    public Func<GrpcCall, GrpcStatus>? Admit { get; init; }

    /// <summary>
    /// As <see cref="Admit"/>, but called when <see cref="GrpcCall.Request"/> is read. Only for methods with a single
    /// request.
    /// </summary>
    public Func<GrpcCall, GrpcStatus>? AdmitRequest { get; init; }

    /// <summary>
    /// Called when a call has ended, with its status, for logs and metrics. Must be quick and must not throw.
    /// </summary>
    public Action<GrpcCall, GrpcStatus>? OnFinished { get; init; }

    /// <summary>Returns the status for an exception that the handlers may let through, or null.</summary>
    public Func<Exception, GrpcStatus?>? StatusOfException { get; init; }

    /// <summary>
    /// Called with an unexpected exception of a handler. The caller gets only "internal error". Must not throw.
    /// </summary>
    public Action<GrpcCall, Exception>? OnUnhandledException { get; init; }
}
