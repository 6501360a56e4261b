using System.Net.Sockets;

namespace KvStore.Grpc;

/// <summary>
/// Makes the kernel detect TCP connections whose other end disappeared without closing them, for example because of a
/// cut cable. An option that the system refuses is skipped: older versions of Windows lack some, and the connection
/// works without them.
/// </summary>
internal static class SilentConnections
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
        // One probe per second. If that needs more probes than allowed, the interval is longer.
        var interval = Seconds(patience / ProbesMax);
        EnableProbes(socket, Seconds(silence), interval);
        var probes = Math.Min(Seconds(patience / interval), ProbesMax);
        TrySet(() => socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, probes));
        var totalMillis = (int)Math.Min(silence.TotalMilliseconds + patience.TotalMilliseconds, int.MaxValue);
        if (OperatingSystem.IsLinux())
            TrySet(() => socket.SetRawSocketOption(ProtocolTcp, UserTimeout, BitConverter.GetBytes(totalMillis)));
    }

    /// <summary>
    /// Checks after each <paramref name="silence"/> whether the other end still exists. Gives up after some minutes
    /// without an answer. A client that is alive but does not read keeps its connection. For a listening socket, this
    /// applies to the connections that it accepts.
    /// </summary>
    public static void Probe(Socket socket, TimeSpan silence)
    {
        if (socket.AddressFamily != AddressFamily.Unix)
            EnableProbes(socket, Seconds(silence), Seconds(silence));
    }

    private static void EnableProbes(Socket socket, int silenceSeconds, int intervalSeconds)
    {
        TrySet(() => socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, optionValue: true));
        TrySet(() => socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, silenceSeconds));
        TrySet(() =>
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, intervalSeconds)
        );
    }

    private static void TrySet(Action setOption)
    {
        try
        {
            setOption();
        }
        catch (Exception refused) when (refused is SocketException or ObjectDisposedException)
        {
            // The system keeps its default for this option. If the socket is closed or broken, its next use reports
            // that.
        }
    }

    /// <summary>
    /// Whole seconds, from one to the system's maximum. Above the maximum, probes come earlier than requested.
    /// </summary>
    private static int Seconds(TimeSpan time) => (int)Math.Clamp(Math.Ceiling(time.TotalSeconds), 1, SecondsMax);
}
