using KvStore.Client;
using KvStore.Client.Extensions;
using Microsoft.Extensions.Caching.Distributed;

// The extended type's namespace, so callers need no extra using directive.
namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers the store as a cache.</summary>
public static class KvStoreCacheServices
{
    /// <summary>
    /// Registers an <see cref="IDistributedCache"/> that uses the registered client. Session state and
    /// <c>AddHybridCache</c> then use it, too. Absolute expirations follow the registered <see cref="TimeProvider"/>,
    /// or else the system's clock.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="prefix">
    /// The prefix of the cache's keys. It must not be empty, so that a cache key cannot name other data.
    /// </param>
    /// <param name="clientKey">The key of a keyed client. Null: the client without a key.</param>
    public static IServiceCollection AddKvStoreCache(
        this IServiceCollection services,
        string prefix = "cache/",
        object? clientKey = null
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        return services.AddSingleton<IDistributedCache>(provider => new KvStoreCache(
            provider.GetRequiredKeyedService<IKvClient>(clientKey),
            prefix,
            provider.GetService<TimeProvider>() ?? TimeProvider.System
        ));
    }
}
