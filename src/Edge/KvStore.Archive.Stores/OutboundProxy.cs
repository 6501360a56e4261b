using System.Net;
using System.Runtime.CompilerServices;

namespace KvStore.Archive.Stores;

/// <summary>
/// The process's proxy from HTTP_PROXY and HTTPS_PROXY, which is never used for a service on this machine. .NET exempts
/// no address by itself, and the SDK fetches credentials with connections that only the process's default can steer.
/// Any thread.
/// </summary>
internal sealed class OutboundProxy(IWebProxy configured) : IWebProxy
{
    /// <summary>The IPv6 addresses at which a machine of Amazon reaches its own metadata and credentials.</summary>
    private static readonly IPNetwork _amazonsLocal = IPNetwork.Parse("fd00:ec2::/32");

    /// <summary>The same for IPv4, with any provider. No router forwards these addresses (RFC 3927).</summary>
    private static readonly IPNetwork _linkLocal = IPNetwork.Parse("169.254.0.0/16");

    private static readonly AsyncLocal<StrongBox<string>?> _lastRoute = new();

    static OutboundProxy() => HttpClient.DefaultProxy = new OutboundProxy(HttpClient.DefaultProxy);

    public ICredentials? Credentials
    {
        get => configured.Credentials;
        set => configured.Credentials = value;
    }

    /// <summary>
    /// Call this before any request. The result holds the text to append to an error of the caller's latest request:
    /// it names the proxy, and is empty for a direct request.
    /// </summary>
    public static StrongBox<string> Follow() => _lastRoute.Value = new StrongBox<string>("");

    public bool IsBypassed(Uri host)
    {
        _lastRoute.Value?.Value = "";
        return IsOnThisMachine(host) || configured.IsBypassed(host);
    }

    public Uri? GetProxy(Uri destination)
    {
        if (IsBypassed(destination) || configured.GetProxy(destination) is not { } proxy)
            return null;
        // The authority leaves out the proxy's user and password.
        _lastRoute
            .Value
            ?.Value =
                $" (through the proxy {proxy.Authority}; to connect directly, add {destination.Host} to NO_PROXY, "
                + "which takes host names, addresses and .domains, but no networks and no *)";
        return proxy;
    }

    internal static bool IsOnThisMachine(Uri url)
    {
        if (url.IsLoopback)
            return true;
        return IPAddress.TryParse(url.DnsSafeHost, out var address)
            && (address.IsIPv6LinkLocal || _linkLocal.Contains(address) || _amazonsLocal.Contains(address));
    }
}
