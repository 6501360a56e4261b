using Grpc.Core;
using Microsoft.AspNetCore.Http;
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
        // A failure to bind, such as lack of memory, is not cached: the next call tries again.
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
        if (!GrpcHeaders.TrySplitPath(path, out var service, out var method))
            return GrpcTexts.MalformedPath(path);
        return _services.Contains(service)
            ? GrpcTexts.UnknownMethod(method, service)
            : GrpcTexts.UnknownService(service);
    }
}
