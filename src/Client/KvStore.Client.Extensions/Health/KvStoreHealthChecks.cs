using KvStore.Client.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;

// The extended type's namespace, so callers need no extra using directive.
namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Adds the cluster to an application's health checks.</summary>
public static class KvStoreHealthChecks
{
    /// <summary>The default timeout, longer than a leader election.</summary>
    private static readonly TimeSpan _timeoutDefault = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Adds a health check for the cluster of the registered client. It is healthy if the cluster answers a
    /// linearizable read, and degraded if an alarm is raised.
    /// </summary>
    /// <param name="builder">The application's health checks.</param>
    /// <param name="name">The name of the check.</param>
    /// <param name="failureStatus">The status if the cluster does not answer. Default: unhealthy.</param>
    /// <param name="tags">Tags for filtering checks.</param>
    /// <param name="timeout">Maximum time to wait for the cluster. Default: 5 s.</param>
    /// <param name="clientKey">The key of the client, if it is a keyed service.</param>
    public static IHealthChecksBuilder AddKvStore(
        this IHealthChecksBuilder builder,
        string name = "kvstore",
        HealthStatus? failureStatus = null,
        IEnumerable<string>? tags = null,
        TimeSpan? timeout = null,
        object? clientKey = null
    ) =>
        builder.Add(
            new HealthCheckRegistration(
                name,
                provider => new KvStoreHealthCheck(KvClientServices.Resolve(provider, clientKey)),
                failureStatus,
                tags,
                timeout ?? _timeoutDefault
            )
        );
}
