using System.Net.Sockets;

namespace KvStore.Server;

/// <summary>
/// Removes the unix socket files of killed processes, which would keep their paths from being bound again.
/// </summary>
internal static class SocketFiles
{
    /// <summary>ENXIO, the error for opening a socket file.</summary>
    private const int ErrorNoDevice = 6;

    /// <summary>
    /// Keeps other kinds of files, and sockets that a process still owns. Binding then reports the path as in use.
    /// </summary>
    public static void RemoveIfAbandoned(UnixDomainSocketEndPoint address)
    {
        var path = address.ToString();
        try
        {
            if (HasNoOwner(address) && IsSocket(path))
                File.Delete(path);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // Binding fails next, with an error that names the flag.
        }
    }

    /// <summary>
    /// Probes with a datagram socket, which gets "wrong type" from any live stream socket. A stream probe would also be
    /// refused by a starting member that does not listen yet.
    /// </summary>
    private static bool HasNoOwner(UnixDomainSocketEndPoint address)
    {
        try
        {
            using var probe = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            probe.Connect(address);
            return false;
        }
        catch (SocketException exception)
        {
            return exception.SocketErrorCode == SocketError.ConnectionRefused;
        }
    }

    /// <summary>
    /// Detects a socket by the error of opening it, because .NET does not report file types. Write access keeps a named
    /// pipe from blocking.
    /// </summary>
    private static bool IsSocket(string path)
    {
        try
        {
            File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite).Dispose();
            return false;
        }
        catch (IOException exception) when (exception.HResult == ErrorNoDevice)
        {
            return true;
        }
    }
}
