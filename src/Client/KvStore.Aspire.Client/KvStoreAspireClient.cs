using KvStore.Client;
using KvStore.Client.Extensions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

// The extended type's namespace, so callers need no extra using directive.
namespace Microsoft.Extensions.Hosting;

/// <summary>
/// Registers clients for the resources of an Aspire application, each with a health check, traces and metrics.
/// </summary>
/// <remarks>
/// The connection string has the format of <see cref="KvClientOptions.Parse"/>. The section
/// <c>Aspire:KvStore:Client</c> may set or override the properties of <see cref="KvClientOptions"/> other than the
/// endpoints, and <c>DisableHealthChecks</c>, <c>DisableTracing</c> and <c>DisableMetrics</c>. Its subsection with the
/// name of a connection overrides it.
/// </remarks>
public static class KvStoreAspireClient
{
    private const string Section = "Aspire:KvStore:Client";

    private static readonly string[] _switches = ["DisableHealthChecks", "DisableTracing", "DisableMetrics"];

    /// <summary>Registers <see cref="KvClient"/> and <see cref="IKvClient"/>.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="connectionName">The name of the resource in the app host.</param>
    /// <param name="configure">Changes the options after they were read.</param>
    /// <exception cref="InvalidOperationException">The connection string is missing.</exception>
    public static IHostApplicationBuilder AddKvStoreClient(
        this IHostApplicationBuilder builder,
        string connectionName,
        Func<KvClientOptions, KvClientOptions>? configure = null
    )
    {
        builder.Services.AddKvClient(ReadOptions(builder.Configuration, connectionName, configure));
        return AddMonitoring(builder, connectionName, clientKey: null);
    }

    /// <summary>
    /// Registers <see cref="KvClient"/> and <see cref="IKvClient"/> as keyed services. The key is the name of the
    /// connection.
    /// </summary>
    /// <inheritdoc cref="AddKvStoreClient"/>
    public static IHostApplicationBuilder AddKeyedKvStoreClient(
        this IHostApplicationBuilder builder,
        string connectionName,
        Func<KvClientOptions, KvClientOptions>? configure = null
    )
    {
        builder.Services.AddKeyedKvClient(
            connectionName,
            ReadOptions(builder.Configuration, connectionName, configure)
        );
        return AddMonitoring(builder, connectionName, clientKey: connectionName);
    }

    private static KvClientOptions ReadOptions(
        IConfiguration configuration,
        string connectionName,
        Func<KvClientOptions, KvClientOptions>? configure
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(connectionName);
        var options = OptionsOf(configuration.GetConnectionString(connectionName) ?? "");
        if (options.Endpoints.Count == 0)
            throw new InvalidOperationException(
                $"the connection string '{connectionName}' is missing; call WithReference in the app host, or set ConnectionStrings:{connectionName}"
            );
        // Apart from these two, the subsections of the common section belong to connections.
        var common = SettingsIn(configuration.GetSection(Section))
            .Where(static setting =>
                IsNamed(setting, "Tls") || IsNamed(setting, "Endpoints") || !setting.GetChildren().Any()
            );
        // The endpoints come only from the connection string.
        foreach (var setting in common.Concat(SettingsIn(configuration.GetSection($"{Section}:{connectionName}"))))
            options = IsNamed(setting, "Endpoints") ? options.Ignoring(setting) : options.With([setting]);
        return configure?.Invoke(options) ?? options;
    }

    private static IEnumerable<IConfigurationSection> SettingsIn(IConfigurationSection section) =>
        section.GetChildren().Where(static setting => !_switches.Any(name => IsNamed(setting, name)));

    private static bool IsNamed(IConfigurationSection setting, string name) =>
        setting.Key.Equals(name, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Leaves the check of a plain list of endpoints to the client's constructor, because the application may still
    /// rewrite the endpoints or replace the client.
    /// </summary>
    private static KvClientOptions OptionsOf(string connectionString)
    {
        if (connectionString.Contains('=', StringComparison.Ordinal))
            return KvClientOptions.Parse(connectionString);
        var endpoints = connectionString.Split(
            ',',
            StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries
        );
        return new KvClientOptions { Endpoints = endpoints };
    }

    private static IHostApplicationBuilder AddMonitoring(
        IHostApplicationBuilder builder,
        string connectionName,
        string? clientKey
    )
    {
        var settings = builder.Configuration.GetSection(Section);
        bool IsSet(string name) =>
            ClientSettings.SwitchOf(settings.GetSection($"{connectionName}:{name}"))
            ?? ClientSettings.SwitchOf(settings.GetSection(name))
            ?? false;

        // Two health checks must not have the same name, even if a client is registered twice.
        var check = clientKey is null ? "KvStore.Client" : $"KvStore.Client_{clientKey}";
        if (!IsSet("DisableHealthChecks") && builder.Properties.TryAdd($"{Section}:{check}", true))
            builder.Services.AddHealthChecks().AddKvStore(check, clientKey: clientKey);
        if (!IsSet("DisableTracing"))
            builder.Services.ConfigureOpenTelemetryTracerProvider(static tracing =>
                tracing.AddSource(KvClient.TelemetryName)
            );
        if (!IsSet("DisableMetrics"))
            builder.Services.ConfigureOpenTelemetryMeterProvider(static metrics =>
                metrics.AddMeter(KvClient.TelemetryName)
            );
        return builder;
    }
}
