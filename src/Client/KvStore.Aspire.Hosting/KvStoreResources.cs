using System.Reflection;
using Aspire.Hosting.ApplicationModel;

// The extended type's namespace, so callers need no extra using directive.
namespace Aspire.Hosting;

/// <summary>Adds KvStore to an app host.</summary>
public static class KvStoreResources
{
    private const int ClientPort = 2379;
    private const string DataDirectory = "/var/lib/kvstore";

    private static string Version =>
        typeof(KvStoreResources)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    /// <summary>
    /// Adds a container with one member, without TLS or users. The image is <c>localhost/kvstore</c> with the version
    /// of this package. Load it first, or name your registry with <c>WithImageRegistry</c>.
    /// </summary>
    /// <param name="builder">The app host.</param>
    /// <param name="name">The name of the resource and of its connection string.</param>
    /// <param name="port">The port on the host. Null: a free one.</param>
    public static IResourceBuilder<KvStoreResource> AddKvStore(
        this IDistributedApplicationBuilder builder,
        [ResourceName] string name,
        int? port = null
    )
    {
        var resource = new KvStoreResource(name);
        return builder
            .AddResource(resource)
            .WithImage("kvstore", Version)
            .WithImageRegistry("localhost")
            .WithHttpEndpoint(port, ClientPort, KvStoreResource.EndpointName)
            .AsHttp2Service()
            .WithEnvironment("ETCD_LISTEN_CLIENT_URLS", "http://0.0.0.0:" + ClientPort)
            .WithEnvironment("ETCD_ADVERTISE_CLIENT_URLS", resource.PrimaryEndpoint)
            .WithHttpHealthCheck("/readyz", endpointName: KvStoreResource.EndpointName);
    }

    /// <summary>Keeps the data between runs of the app host.</summary>
    /// <param name="builder">The resource.</param>
    /// <param name="name">
    /// The name of the volume. Null: a name made from those of the application and the resource.
    /// </param>
    public static IResourceBuilder<KvStoreResource> WithDataVolume(
        this IResourceBuilder<KvStoreResource> builder,
        string? name = null
    ) => builder.WithVolume(name ?? VolumeNameGenerator.Generate(builder, "data"), DataDirectory);
}
