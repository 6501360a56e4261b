using KvStore.Grpc.Client;
using static KvStore.Server.ServerOptions;

namespace KvStore.Server;

/// <summary>
/// The settings of the discovery service: a running cluster where the members of a new cluster find each other.
/// </summary>
internal sealed record DiscoverySettings
{
    /// <summary>URLs, including their schemes.</summary>
    public required IReadOnlyList<string> Endpoints { get; init; }

    /// <summary>Identifies the new cluster at the service, and is part of its members' ids.</summary>
    public required string Token { get; init; }

    public required TimeSpan DialTimeout { get; init; }

    public required TimeSpan RequestTimeout { get; init; }

    public required TimeSpan KeepAliveTime { get; init; }

    public required TimeSpan KeepAliveTimeout { get; init; }

    /// <summary>Null: no TLS.</summary>
    public required TlsClientOptions? Tls { get; init; }

    /// <summary>Empty: no log-in.</summary>
    public required string User { get; init; }

    public required string Password { get; init; }

    public static DiscoverySettings? Read(Settings settings)
    {
        if (!settings.HasValue(DiscoveryEndpointsFlag))
            return null;
        var tls = ReadTls(settings);
        var (user, password) = ReadUser(settings);
        return new DiscoverySettings
        {
            Endpoints = [.. settings.Get(DiscoveryEndpointsFlag).Select(WithScheme).Select(ReadEndpoint)],
            Token = settings.Get(DiscoveryTokenFlag),
            DialTimeout = ReadDialTimeout(settings),
            RequestTimeout = ReadTime(settings, DiscoveryRequestTimeoutFlag),
            KeepAliveTime = ReadTime(settings, DiscoveryKeepaliveTimeFlag),
            KeepAliveTimeout = ReadTime(settings, DiscoveryKeepaliveTimeoutFlag),
            Tls = tls,
            User = user,
            Password = password,
        };

        string WithScheme(string endpoint)
        {
            var scheme = tls is null ? "http://" : "https://";
            return endpoint.Contains("://", StringComparison.Ordinal) ? endpoint : scheme + endpoint;
        }
    }

    /// <summary>
    /// Reads the timeout for connecting to the discovery service. The flag is a hard limit only if the user has set it.
    /// Its default value is only the delay after which a second attempt starts in parallel with a slow one.
    /// </summary>
    private static TimeSpan ReadDialTimeout(Settings settings)
    {
        var time = ReadTime(settings, DiscoveryDialTimeoutFlag);
        var isChosen = settings.IsSet(DiscoveryDialTimeoutFlag) && settings.Get(DiscoveryDialTimeoutFlag) == time;
        return isChosen ? time : GrpcChannelOptions.ConnectTimeoutDefault;
    }

    private static TimeSpan ReadTime(Settings settings, ServerFlag<TimeSpan> flag)
    {
        var time = settings.Get(flag);
        if (time >= TimeSpan.Zero)
            return time;
        settings.Warn($"--{flag.Name}={settings.TextOf(flag)} is negative; using {flag.Default}");
        return FlagValue.Duration(flag.Default).Value;
    }

    private static string ReadEndpoint(string endpoint)
    {
        try
        {
            return EndpointName.Parse(endpoint).Text;
        }
        catch (ArgumentException refusal)
        {
            throw new ConfigurationException("--discovery-endpoints: " + refusal.Message);
        }
    }

    // As in etcd's client, any file turns on TLS, even with --discovery-insecure-transport.
    private static TlsClientOptions? ReadTls(Settings settings)
    {
        string? File(ServerFlag<string> flag) => settings.Get(flag) is { Length: > 0 } path ? path : null;
        var certificate = File(DiscoveryCertFlag);
        var key = File(DiscoveryKeyFlag);
        var authorities = File(DiscoveryCacertFlag);
        if (certificate is null && key is null && authorities is null && settings.Get(DiscoveryInsecureTransportFlag))
            return null;
        if (certificate is null != key is null)
            throw new ConfigurationException("--discovery-cert and --discovery-key must be set together");
        return new TlsClientOptions
        {
            CertificateFile = certificate,
            KeyFile = key,
            CaFile = authorities,
            InsecureSkipVerify = settings.Get(DiscoveryInsecureSkipTlsVerifyFlag),
        };
    }

    private static (string User, string Password) ReadUser(Settings settings)
    {
        var user = settings.Get(DiscoveryUserFlag);
        var password = settings.Get(DiscoveryPasswordFlag);
        return password.Length == 0 && user.Split(':', 2) is [var name, var secret] ? (name, secret) : (user, password);
    }
}
