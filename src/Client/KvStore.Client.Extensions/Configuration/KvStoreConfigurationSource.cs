using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Extensions;

/// <summary>A configuration source that reads keys of a cluster.</summary>
/// <param name="options">Which keys to read, and how.</param>
public sealed class KvStoreConfigurationSource(KvStoreConfigurationOptions options) : IConfigurationSource
{
    /// <summary>Which keys to read, and how.</summary>
    public KvStoreConfigurationOptions Options { get; } = options;

    /// <inheritdoc />
    public IConfigurationProvider Build(IConfigurationBuilder builder) => new KvStoreConfigurationProvider(Options);
}
