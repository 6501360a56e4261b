using System.Net.Sockets;
using System.Text;

namespace KvStore.Server;

/// <summary>Reports to systemd that the service is ready (sd_notify), with one datagram to its socket.</summary>
internal static class SystemdNotification
{
    public static void Ready(ILogger logger)
    {
        var path = Environment.GetEnvironmentVariable("NOTIFY_SOCKET");
        if (string.IsNullOrEmpty(path))
            return;
        try
        {
            // A leading '@' means a socket in Linux's abstract namespace, where names begin with a zero byte.
            var address = new UnixDomainSocketEndPoint(path[0] == '@' ? "\0" + path[1..] : path);
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            socket.SendTo(Encoding.ASCII.GetBytes("READY=1"), address);
        }
        catch (Exception failure) when (failure is SocketException or ArgumentException)
        {
            logger.Warn("failed to notify systemd for readiness", ("path", path), ("error", failure.Message));
        }
    }
}
