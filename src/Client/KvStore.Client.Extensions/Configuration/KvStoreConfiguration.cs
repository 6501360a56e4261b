using KvStore.Client;
using KvStore.Client.Extensions;

// The extended type's namespace, so callers need no extra using directive.
namespace Microsoft.Extensions.Configuration;

/// <summary>Adds configuration from a cluster to an application.</summary>
public static class KvStoreConfiguration
{
    /// <summary>Adds the keys with a prefix, and reloads them when one changes.</summary>
    /// <param name="builder">The application's configuration.</param>
    /// <param name="client">The client options for the cluster.</param>
    /// <param name="prefix">The prefix of the keys. It is removed, and `/` becomes `:`.</param>
    public static IConfigurationBuilder AddKvStore(
        this IConfigurationBuilder builder,
        KvClientOptions client,
        string prefix
    ) => builder.AddKvStore(new KvStoreConfigurationOptions { Client = client, Prefix = prefix });

    /// <summary>Adds the keys that the options select.</summary>
    public static IConfigurationBuilder AddKvStore(
        this IConfigurationBuilder builder,
        KvStoreConfigurationOptions options
    ) => builder.Add(new KvStoreConfigurationSource(options));
}
