using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Grpc.Server;

/// <summary>
/// Collects the endpoints that Grpc.AspNetCore maps. <see cref="GrpcMiddleware"/> calls them directly, because routing
/// ignores the case of paths and in-process calls bypass it. The middleware also does the limits and logs, so
/// Grpc.AspNetCore's are off.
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
