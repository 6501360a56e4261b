using System.Net.Sockets;
using System.Text;

namespace KvStore.Server;

/// <summary>Reports to systemd that the service is ready (sd_notify), with one datagram to its socket.</summary>
internal static class SystemdNotification
{
    public static void Ready()
    {
        var path = Environment.GetEnvironmentVariable("NOTIFY_SOCKET");
        if (string.IsNullOrEmpty(path))
            return;
        // A leading '@' means a socket in Linux's abstract namespace, where names begin with a zero byte.
        var address = new UnixDomainSocketEndPoint(path[0] == '@' ? "\0" + path[1..] : path);
        using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        try
        {
            socket.SendTo(Encoding.ASCII.GetBytes("READY=1"), address);
        }
        catch (SocketException)
        {
            // The service also runs without the notification.
        }
    }
}
