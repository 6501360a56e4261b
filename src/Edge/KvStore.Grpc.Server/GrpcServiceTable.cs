using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using ServiceDescriptor = Google.Protobuf.Reflection.ServiceDescriptor;

namespace KvStore.Grpc.Server;

/// <summary>
/// All methods of this server by path. One thread fills it at the start; then the middleware freezes it, and any thread
/// reads it.
/// </summary>
public sealed class GrpcServiceTable
{
    private readonly Dictionary<string, MethodEntry> _byPath = new(StringComparer.Ordinal);
    private readonly HashSet<string> _services = new(StringComparer.Ordinal);
    private readonly Lazy<MappedMethods> _mapped = new(LazyThreadSafetyMode.PublicationOnly);

    /// <summary>
    /// Creates the object of each call. With a derived class, the services' own data needs no second object.
    /// </summary>
    public Func<CallStart, GrpcCall> NewCall { get; init; } = static start => new GrpcCall(start);

    public IEnumerable<MethodCounters> Counters => _byPath.Values.Select(entry => entry.Counters);

    public bool HasService(string name) => _services.Contains(name);

    /// <inheritdoc cref="MapGrpcService(IEnumerable{RpcMethod}, Func{IEnumerable{ServerServiceDefinition}}, bool)"/>
    public void MapGrpcService(
        ServiceDescriptor service,
        Func<IEnumerable<ServerServiceDefinition>> bind,
        bool hasFiniteStreams = false
    ) => MapGrpcService(service.Methods.Select(RpcMethod.From), bind, hasFiniteStreams);

    /// <summary>
    /// Adds methods that Grpc.AspNetCore runs. Binding costs about a millisecond per method, which would be half of a
    /// member's start, and most members never get calls to most methods. So they are bound at the first call.
    /// </summary>
    /// <param name="methods">The methods that <paramref name="bind"/> will bind.</param>
    /// <param name="bind">
    /// Returns the service definitions of the generated BindService. If a method occurs twice, the first one counts.
    /// </param>
    /// <param name="hasFiniteStreams">
    /// True if their streams end by themselves. A stopping server then gives them time to do so.
    /// </param>
    public void MapGrpcService(
        IEnumerable<RpcMethod> methods,
        Func<IEnumerable<ServerServiceDefinition>> bind,
        bool hasFiniteStreams = false
    )
    {
        // A failure, for example for lack of memory, is not kept: the next call binds again.
        var bound = new Lazy<Dictionary<string, RequestDelegate>>(
            () => _mapped.Value.Map(bind()),
            LazyThreadSafetyMode.PublicationOnly
        );
        foreach (var method in methods)
        {
            _services.Add(method.Service);
            RequestDelegate? run = null;
            _byPath.Add(
                method.Path,
                new MethodEntry(
                    method,
                    http => (run ??= bound.Value[method.Path])(http),
                    OutlivesServer: hasFiniteStreams && method.Shape != RpcShape.Unary
                )
            );
        }
    }

    internal bool TryFind(string path, out MethodEntry? entry) => _byPath.TryGetValue(path, out entry);

    /// <summary>The error of Go's server for a path without a handler.</summary>
    internal GrpcStatus UnknownPath(string path)
    {
        if (!RpcMethod.TrySplit(path, out var service, out var method))
            return GrpcTexts.MalformedPath(path);
        return _services.Contains(service)
            ? GrpcTexts.UnknownMethod(method, service)
            : GrpcTexts.UnknownService(service);
    }
}

/// <summary>A method with its handler and its counters.</summary>
/// <param name="Method">The method.</param>
/// <param name="Run">The package's endpoint.</param>
/// <param name="OutlivesServer">Whether a stopping server completes the method's streams, if there is time.</param>
internal sealed record MethodEntry(RpcMethod Method, RequestDelegate Run, bool OutlivesServer)
{
    public MethodCounters Counters { get; } = new(Method);

    /// <summary>The same method, with counters that no metric shows.</summary>
    public MethodEntry Uncounted() => new(Method, Run, OutlivesServer);
}

/// <summary>Counters of one method since the start. Written and read by any thread.</summary>
public sealed class MethodCounters(RpcMethod method)
{
    public const int CodeCount = (int)StatusCode.Unauthenticated + 1;

    private readonly long[] _handled = new long[CodeCount];
    private long _started;
    private long _messagesReceived;
    private long _messagesSent;

    public RpcMethod Method { get; } = method;

    public long Started => Interlocked.Read(ref _started);

    public long MessagesReceived => Interlocked.Read(ref _messagesReceived);

    public long MessagesSent => Interlocked.Read(ref _messagesSent);

    public long Handled(StatusCode code) => Interlocked.Read(ref _handled[(int)code]);

    internal void OnStarted() => Interlocked.Increment(ref _started);

    internal void OnHandled(StatusCode code)
    {
        var index = (int)code;
        Interlocked.Increment(ref _handled[(uint)index < CodeCount ? index : (int)StatusCode.Unknown]);
    }

    internal void OnReceived() => Interlocked.Increment(ref _messagesReceived);

    internal void OnSent(long messages) => Interlocked.Add(ref _messagesSent, messages);
}

/// <summary>
/// Receives the services that Grpc.AspNetCore maps. <see cref="GrpcMiddleware"/> calls the endpoints directly, not
/// through the framework's routing. Routing would ignore the case of paths, and calls in memory do not pass through it.
/// The middleware also does the limits and logs, so the package has none here.
/// </summary>
internal sealed class MappedMethods : IEndpointRouteBuilder
{
    private readonly Lock _lock = new();

    public IServiceProvider ServiceProvider { get; } = Services();

    public ICollection<EndpointDataSource> DataSources { get; } = [];

    public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(ServiceProvider);

    /// <summary>The handler for each path. If a method occurs twice, the first one counts. Any thread.</summary>
    public Dictionary<string, RequestDelegate> Map(IEnumerable<ServerServiceDefinition> services)
    {
        var methods = new Dictionary<string, RequestDelegate>(StringComparer.Ordinal);
        lock (_lock)
        {
            DataSources.Clear();
            foreach (var service in services)
                this.MapGrpcService(service);
            foreach (var endpoint in DataSources.SelectMany(static source => source.Endpoints))
                methods.TryAdd(
                    endpoint.Metadata.GetRequiredMetadata<GrpcMethodMetadata>().Method.FullName,
                    endpoint.RequestDelegate!
                );
        }

        return methods;
    }

    private static ServiceProvider Services()
    {
        var services = new ServiceCollection();
        services.AddSingleton<ILoggerFactory>(NullLoggerFactory.Instance);
        services.AddSingleton(typeof(ILogger<>), typeof(NullLogger<>));
        services.AddGrpc(static options =>
        {
            options.MaxReceiveMessageSize = null;
            options.IgnoreUnknownServices = true;
        });
        return services.BuildServiceProvider();
    }
}
