using System.Net.Sockets;

namespace KvStore.Grpc;

/// <summary>
/// Makes the kernel detect TCP connections whose other end disappeared without closing them, for example because of a
/// cut cable.
/// </summary>
public static class SilentConnections
{
    private const int ProtocolTcp = 6;

    /// <summary>Linux's TCP_USER_TIMEOUT: how long sent bytes may stay unacknowledged, in milliseconds.</summary>
    private const int UserTimeout = 18;

    // Linux's maximums for keep-alive times, in seconds, and for the number of probes.
    private const int SecondsMax = 32767;
    private const int ProbesMax = 127;

    /// <summary>
    /// Ends the connection when nothing arrives for <paramref name="silence"/> and probes are not answered for another
    /// <paramref name="patience"/>.
    /// </summary>
    public static void GiveUp(Socket socket, TimeSpan silence, TimeSpan patience)
    {
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, optionValue: true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, Seconds(silence));
        // One probe per second. If that needs more probes than allowed, the interval is longer.
        var interval = Seconds(patience / ProbesMax);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, interval);
        socket.SetSocketOption(
            SocketOptionLevel.Tcp,
            SocketOptionName.TcpKeepAliveRetryCount,
            Math.Min(Seconds(patience / interval), ProbesMax)
        );
        if (OperatingSystem.IsLinux())
            socket.SetRawSocketOption(
                ProtocolTcp,
                UserTimeout,
                BitConverter.GetBytes(
                    (int)Math.Min(silence.TotalMilliseconds + patience.TotalMilliseconds, int.MaxValue)
                )
            );
    }

    /// <summary>
    /// Checks after each <paramref name="silence"/> whether the other end still exists. Gives up after some minutes
    /// without an answer. A client that is alive but does not read keeps its connection. For a listening socket, this
    /// applies to the connections that it accepts.
    /// </summary>
    public static void Probe(Socket socket, TimeSpan silence)
    {
        if (socket.AddressFamily == AddressFamily.Unix)
            return;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, optionValue: true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, Seconds(silence));
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, Seconds(silence));
    }

    /// <summary>
    /// Whole seconds, from one to the system's maximum. Above the maximum, probes come earlier than requested.
    /// </summary>
    private static int Seconds(TimeSpan time) => (int)Math.Clamp(Math.Ceiling(time.TotalSeconds), 1, SecondsMax);
}
