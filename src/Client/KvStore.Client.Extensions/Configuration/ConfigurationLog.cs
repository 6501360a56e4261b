using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Extensions;

/// <summary>
/// Gives the host's logger to the configuration providers, which are created before logging is set up.
/// </summary>
internal sealed class ConfigurationLog(IConfiguration? configuration = null, ILoggerFactory? logs = null)
    : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (configuration is IConfigurationRoot root && logs is not null)
        {
            foreach (var provider in root.Providers.OfType<KvStoreConfigurationProvider>())
                provider.LogTo(logs);
        }

        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
