using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;

namespace KvStore.Grpc.Client;

/// <summary>
/// Connects to a set of equivalent endpoints (`http://`, `https://`, `unix://`, `unixs://` or just `host:port`).
/// Connections are made when needed, kept, and made again when lost. Endpoints that cannot be reached are skipped.
/// Thread-safe.
/// </summary>
/// <remarks>
/// Grpc.Net.Client sends the calls. To behave like etcd's client, a wrapper around it handles retries and error texts,
/// and an endpoint pool chooses endpoints and tracks their health (ADR 0001).
/// </remarks>
internal sealed class GrpcChannel : IDisposable
{
    private readonly EndpointPool _pool;
    private readonly Lazy<CallInvoker> _streams;
    private readonly Marshaller<EncodedMessage> _messages;
    private volatile bool _isDisposed;

    // One object per method, because Grpc.Net.Client caches each method object.
    private readonly ConcurrentDictionary<string, Method<EncodedMessage, EncodedMessage>> _methods = new(
        StringComparer.Ordinal
    );

    /// <exception cref="ArgumentException">There is no endpoint, or one is invalid.</exception>
    public GrpcChannel(IReadOnlyList<string> endpoints, GrpcChannelOptions? options = null)
        : this([.. endpoints.Select(EndpointName.Parse)], options) { }

    /// <summary>Also accepts endpoints with a <see cref="EndpointName.Problem"/>. Connections to them fail.</summary>
    public GrpcChannel(IReadOnlyList<EndpointName> endpoints, GrpcChannelOptions? options = null)
    {
        Options = options ?? new GrpcChannelOptions();
        Search = new MemberSearch(this);
        _pool = new EndpointPool(endpoints, Options, Search);
        var address = endpoints[0].Address;
        _streams = new(() => PackageOptions.Invoker(address, new EndpointsHandler(_pool), Options));
        _messages = EncodedMessage.Marshaller(Options.ReceiveBytesMax);
    }

    public GrpcChannel(string endpoint, GrpcChannelOptions? options = null)
        : this([endpoint], options) { }

    public GrpcChannelOptions Options { get; }

    public IReadOnlyList<string> Endpoints => _pool.Names;

    internal EndpointPool Pool => _pool;

    internal MemberSearch Search { get; }

    /// <summary>
    /// Sends one encoded message and returns the encoded answer. Throws <see cref="GrpcException"/> unless the status
    /// is OK.
    /// </summary>
    public Task<ReadOnlyMemory<byte>> UnaryAsync(
        string path,
        ReadOnlyMemory<byte> request,
        CallOptions? options = null,
        CancellationToken cancellationToken = default
    ) => UnaryAsync<ReadOnlyMemory<byte>>(path, request, static answer => answer.ToArray(), options, cancellationToken);

    /// <summary>
    /// Sends one encoded message and reads its answer. The answer is in shared memory, which is valid only while
    /// <paramref name="read"/> runs.
    /// </summary>
    public Task<T> UnaryAsync<T>(
        string path,
        ReadOnlyMemory<byte> request,
        Func<ReadOnlyMemory<byte>, T> read,
        CallOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        UnaryCall.RunAsync(
            this,
            path,
            new EncodedMessage(request),
            static (answer, given) => given(answer),
            read,
            options ?? CallOptions.None,
            cancellationToken
        );

    /// <summary>Sends one message and returns the answer.</summary>
    public Task<TResponse> UnaryAsync<TRequest, TResponse>(
        string path,
        TRequest request,
        MessageParser<TResponse> parser,
        CallOptions? options = null,
        CancellationToken cancellationToken = default
    )
        where TRequest : IMessage<TRequest>
        where TResponse : IMessage<TResponse> =>
        UnaryCall.RunAsync(
            this,
            path,
            new EncodedMessage(request),
            static (answer, given) => given.ParseFrom(answer.Span),
            parser,
            options ?? CallOptions.None,
            cancellationToken
        );

    /// <summary>
    /// Opens a call with a stream of encoded messages in both directions. It does not wait: the first read or write
    /// reports a failure.
    /// </summary>
    public StreamCall OpenStream(
        string path,
        CallOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        new(
            _streams.Value,
            MethodAt(path, MethodType.DuplexStreaming),
            options ?? CallOptions.None,
            Options,
            cancellationToken
        );

    /// <summary>Sends one request and returns a stream of responses.</summary>
    public ServerStreamingCall<TResponse> ServerStreaming<TRequest, TResponse>(
        string path,
        TRequest request,
        MessageParser<TResponse> parser,
        CallOptions? options = null,
        CancellationToken cancellationToken = default
    )
        where TRequest : IMessage<TRequest>
        where TResponse : IMessage<TResponse>
    {
        var message = request.ToByteArray();
        UnaryCall.CheckLength(message.Length, Options.SendBytesMax);
        var stream = OpenStream(path, options, cancellationToken);
        _ = stream.PostAsync(message);
        return new ServerStreamingCall<TResponse>(stream, parser);
    }

    /// <summary>Opens a call with a stream of messages in both directions.</summary>
    public DuplexCall<TRequest, TResponse> Duplex<TRequest, TResponse>(
        string path,
        MessageParser<TResponse> parser,
        CallOptions? options = null,
        CancellationToken cancellationToken = default
    )
        where TRequest : IMessage<TRequest>
        where TResponse : IMessage<TResponse> => new(OpenStream(path, options, cancellationToken), parser);

    /// <summary>
    /// Opens a separate connection and turns it into a plain byte stream in both directions (HTTP/1.1 Upgrade, RFC 9110
    /// section 7.8). The caller disposes it. If the server refuses, throws <see cref="GrpcException"/> with the status
    /// in the answer's headers.
    /// </summary>
    public Task<Stream> UpgradeAsync(
        string path,
        string protocol,
        CallOptions options,
        CancellationToken cancellationToken = default
    ) => UpgradeAsync(path, protocol, options, static _ => { }, cancellationToken);

    /// <summary>
    /// Upgrades a separate connection, and calls <paramref name="onStalled"/> with the reason whenever connecting makes
    /// no progress for <see cref="GrpcChannelOptions.RedialAfter"/>.
    /// </summary>
    public Task<Stream> UpgradeAsync(
        string path,
        string protocol,
        CallOptions options,
        Action<GrpcException> onStalled,
        CancellationToken cancellationToken
    ) => Upgrade.OpenAsync(_pool, Options, path, protocol, options, onStalled, cancellationToken);

    /// <summary>
    /// Waits until an endpoint is connected, so that connecting does not use up the time of the next call. Throws
    /// <see cref="GrpcException"/> if none can be reached.
    /// </summary>
    public Task ConnectAsync(CancellationToken cancellationToken) =>
        _pool.IsAnyReady ? Task.CompletedTask : _pool.NextAsync(cancellationToken).AsTask();

    /// <summary>
    /// Reads an HTTP path of the next endpoint, such as `/metrics`, as text. Throws <see cref="GrpcException"/> if that
    /// fails.
    /// </summary>
    public Task<string> GetTextAsync(
        string path,
        CallOptions? options = null,
        CancellationToken cancellationToken = default
    ) => PlainGet.RunAsync(_pool, Options, path, options ?? CallOptions.None, cancellationToken);

    /// <summary>Closes each connection when its calls have ended.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        _pool.Dispose();
    }

    internal Method<EncodedMessage, EncodedMessage> MethodAt(string path, MethodType type)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        return _methods.GetOrAdd(
            path,
            static (path, made) =>
            {
                GrpcHeaders.TrySplitPath(path, out var service, out var name);
                return new Method<EncodedMessage, EncodedMessage>(
                    made.Type,
                    service,
                    name,
                    made.Messages,
                    made.Messages
                );
            },
            (Type: type, Messages: _messages)
        );
    }
}
