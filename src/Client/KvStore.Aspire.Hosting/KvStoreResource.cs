// Aspire's conventional namespace for resources.
namespace Aspire.Hosting.ApplicationModel;

/// <summary>A container with one KvStore member.</summary>
/// <param name="name">The name of the resource.</param>
public sealed class KvStoreResource(string name) : ContainerResource(name), IResourceWithConnectionString
{
    internal const string EndpointName = "client";

    /// <summary>The endpoint for clients. It serves gRPC and HTTP.</summary>
    public EndpointReference PrimaryEndpoint => field ??= new EndpointReference(this, EndpointName);

    /// <summary>The URL of <see cref="PrimaryEndpoint"/>, which any etcd client accepts.</summary>
    public ReferenceExpression ConnectionStringExpression =>
        ReferenceExpression.Create($"{PrimaryEndpoint.Property(EndpointProperty.Url)}");

    IEnumerable<KeyValuePair<string, ReferenceExpression>> IResourceWithConnectionString.GetConnectionProperties() =>
        [
            new("Host", ReferenceExpression.Create($"{PrimaryEndpoint.Property(EndpointProperty.Host)}")),
            new("Port", ReferenceExpression.Create($"{PrimaryEndpoint.Property(EndpointProperty.Port)}")),
            new("Uri", ConnectionStringExpression),
        ];
}
