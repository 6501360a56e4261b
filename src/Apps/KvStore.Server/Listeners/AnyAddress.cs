using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Server;

/// <summary>
/// Binds listening sockets, and gives 0.0.0.0 and [::] the meaning that they have in etcd: all addresses of both
/// families, or those of IPv4 on a machine without IPv6. Any thread.
/// </summary>
/// <param name="isIpv4Only">--listen-ipv4-only.</param>
/// <param name="logger">Gets a line for each port of 0.0.0.0 that accepts IPv6, or should and cannot.</param>
internal sealed class AnyAddress(bool isIpv4Only, ILogger logger)
{
    private readonly ConcurrentDictionary<int, bool> _loggedPorts = new();

    /// <summary>The address itself, or 0.0.0.0 for [::] on a machine without IPv6.</summary>
    public static IPEndPoint Usable(IPEndPoint address) =>
        address.Address.Equals(IPAddress.IPv6Any) && !Socket.OSSupportsIPv6
            ? new IPEndPoint(IPAddress.Any, address.Port)
            : address;

    /// <summary>True if a listener at this IPv4 wildcard address should also accept IPv6.</summary>
    public bool Widens(IPEndPoint address) =>
        address.Address.Equals(IPAddress.Any) && !isIpv4Only && Socket.OSSupportsIPv6;

    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public Socket Bind(IPEndPoint address, Func<EndPoint, Socket> bind)
    {
        if (!Widens(address))
            return bind(Usable(address));
        try
        {
            var socket = bind(new IPEndPoint(IPAddress.IPv6Any, address.Port));
            if (_loggedPorts.TryAdd(address.Port, true))
                logger.Info(
                    "0.0.0.0 accepts IPv6, too; to stay on IPv4, set --listen-ipv4-only",
                    ("address", address.ToString())
                );
            return socket;
        }
        catch (SocketException refused)
        {
            // Fall back to IPv4. Another program may hold the IPv6 port, such as an IPv6-to-IPv4 relay that was set up
            // when an older release of this server listened only on IPv4.
            var socket = bind(address);
            if (_loggedPorts.TryAdd(address.Port, true))
                logger.Warn(
                    "cannot listen on IPv6, so 0.0.0.0 accepts only IPv4",
                    ("address", address.ToString()),
                    ("error", refused.Message)
                );
            return socket;
        }
    }
}
