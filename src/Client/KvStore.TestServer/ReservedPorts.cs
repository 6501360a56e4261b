using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace KvStore.TestServer;

/// <summary>
/// The server's ports. While the server is stopped, their sockets are bound but do not listen. So clients cannot
/// connect, and the system does not give the ports to other tests.
/// </summary>
internal sealed class ReservedPorts : IDisposable
{
    /// <summary>
    /// Bind attempts, five seconds in total. A child process that is being started can briefly hold a socket that this
    /// process has closed.
    /// </summary>
    private const int AttemptsMax = 500;

    private static readonly TimeSpan _bindBackoff = TimeSpan.FromMilliseconds(10);

    private readonly Dictionary<EndPoint, Socket> _sockets = [];
    private readonly List<IPEndPoint> _addresses = [];

    /// <exception cref="IOException">An address is in use, or does not belong to this machine.</exception>
    public ReservedPorts(IEnumerable<IPEndPoint> addresses)
    {
        try
        {
            _addresses.AddRange(addresses.Select(Bind));
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>The addresses, with the ports that the system has chosen.</summary>
    public IReadOnlyList<IPEndPoint> Addresses => _addresses;

    /// <summary>The socket for the web server, which closes it when it stops.</summary>
    public Socket SocketOf(EndPoint address) => _sockets[address];

    /// <summary>Binds the ports again after the web server has stopped.</summary>
    public async Task RenewAsync()
    {
        foreach (var address in _addresses)
        {
            _sockets[address].Dispose();
            for (var attempt = 1; ; attempt++)
            {
                try
                {
                    Bind(address);
                    break;
                }
                catch (IOException) when (attempt < AttemptsMax)
                {
                    await Task.Delay(_bindBackoff).ConfigureAwait(false);
                }
            }
        }
    }

    public void Dispose()
    {
        foreach (var socket in _sockets.Values)
            socket.Dispose();
    }

    private IPEndPoint Bind(IPEndPoint address)
    {
        try
        {
            // As in etcd, 0.0.0.0 is every address of both families.
            var isEverywhere = address.Address.Equals(IPAddress.Any) && Socket.OSSupportsIPv6;
            var socket = SocketTransportOptions.CreateDefaultBoundListenSocket(
                isEverywhere ? new IPEndPoint(IPAddress.IPv6Any, address.Port) : address
            );
            var bound = new IPEndPoint(address.Address, ((IPEndPoint)socket.LocalEndPoint!).Port);
            _sockets[bound] = socket;
            return bound;
        }
        catch (SocketException failed)
        {
            throw new IOException($"cannot listen on {address}: {failed.Message}", failed);
        }
    }
}
