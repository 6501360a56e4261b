using System.Net.Sockets;

namespace KvStore.Server;

/// <summary>
/// A process that is killed leaves the files of its unix sockets behind, and nobody can bind their paths again.
/// </summary>
internal static class SocketFiles
{
    /// <summary>ENXIO, which opening a socket's file fails with.</summary>
    private const int ErrorNoDevice = 6;

    /// <summary>
    /// Leaves any other kind of file, and a socket that a process still has. Binding then reports the path as in use.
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
    /// A stream would also be refused by a member that is starting, and does not listen yet. A datagram socket gets
    /// another error from every stream socket that exists: the wrong type.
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

    /// <summary>.NET does not tell the type of a file. With write access, opening a named pipe does not wait.</summary>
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
