using System.Net;
using System.Net.Sockets;

namespace KvStore.Server;

/// <summary>
/// Binds sockets for --socket-reuse-port: another process may listen on the same port and gets some of the connections.
/// </summary>
internal static class SharedPorts
{
    // SO_REUSEPORT, which .NET does not define.
    private static readonly (int Level, int Name) _option = OperatingSystem.IsMacOS() ? (0xFFFF, 0x200) : (1, 15);

    public static Socket Bind(IPEndPoint endpoint)
    {
        var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (endpoint.Address.Equals(IPAddress.IPv6Any))
                socket.DualMode = true;
            socket.SetRawSocketOption(_option.Level, _option.Name, BitConverter.GetBytes(1));
            socket.Bind(endpoint);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
