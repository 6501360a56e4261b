using KvStore.Client;
using KvStore.Client.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

// The extended type's namespace, so callers need no extra using directive.
namespace Microsoft.AspNetCore.DataProtection;

/// <summary>Keeps the keys of data protection in the store.</summary>
public static class KvStoreDataProtection
{
    /// <summary>
    /// Stores the key ring with the registered client. The keys are not encrypted unless you also call a
    /// <c>ProtectKeysWith</c> method.
    /// </summary>
    /// <param name="builder">The result of <c>AddDataProtection</c>.</param>
    /// <param name="prefix">The prefix of the keys in the store. No other data may have this prefix.</param>
    /// <param name="clientKey">The key of a keyed client. Null: the client without a key.</param>
    public static IDataProtectionBuilder PersistKeysToKvStore(
        this IDataProtectionBuilder builder,
        string prefix = "data-protection/",
        object? clientKey = null
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        builder.Services.TryAddSingleton<HostStart>();
        builder.Services.AddHostedService(static provider => provider.GetRequiredService<HostStart>());
        builder
            .Services.AddOptions<KeyManagementOptions>()
            .Configure<IServiceProvider>(
                (options, provider) =>
                    options.XmlRepository = new KvStoreXmlRepository(
                        provider.GetRequiredKeyedService<IKvClient>(clientKey).Kv,
                        prefix,
                        provider.GetRequiredService<HostStart>()
                    )
            );
        return builder;
    }
}
