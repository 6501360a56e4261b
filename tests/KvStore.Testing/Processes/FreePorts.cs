using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Testing;

/// <summary>
/// Loopback ports that nobody uses, below those that the system gives to outgoing connections: none of these can take
/// one before the process that it was meant for listens on it. Test processes that run at once take them from slices of
/// their own.
/// </summary>
public static class FreePorts
{
    /// <summary>Below it are the ports of services.</summary>
    private const int First = 10_000;

    /// <summary>macOS and Windows give the ports from this one on to outgoing connections (RFC 6335).</summary>
    private const int FirstDynamic = 49_152;

    /// <summary>
    /// A test process has at most some hundred in use; a port comes round again long after its process has ended.
    /// </summary>
    private const int SliceSize = 500;

    // Held as long as this process lives.
    private static readonly FileStream _slice = TakeSlice();
    private static readonly int _firstOfSlice = int.Parse(Path.GetFileName(_slice.Name), CultureInfo.InvariantCulture);
    private static int _next;

    /// <summary>
    /// Skips the calling test on Windows. A test takes a port to start the server, which needs Linux, or to have its
    /// connections refused at once.
    /// </summary>
    public static int[] Take(int count)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows takes up to two seconds to refuse a connection");
        int[] ports =
        [
            .. Enumerable
                .Range(0, SliceSize)
                .Select(_ => _firstOfSlice + (int)((uint)Interlocked.Increment(ref _next) % SliceSize))
                .Where(IsFree)
                .Take(count),
        ];
        return ports.Length == count
            ? ports
            : throw new InvalidOperationException($"fewer than {count} ports are free");
    }

    /// <summary>Takes the two ports of a member.</summary>
    public static (int Client, int Peer) TakePair()
    {
        var ports = Take(2);
        return (ports[0], ports[1]);
    }

    /// <summary>
    /// The probe must not listen. A child process that another thread is just starting keeps a copy of it for a moment,
    /// which would accept connections and keep a server from binding the port.
    /// </summary>
    private static bool IsFree(int port)
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException taken)
            when (taken.SocketErrorCode is SocketError.AddressAlreadyInUse or SocketError.AccessDenied)
        {
            return false;
        }
    }

    private static FileStream TakeSlice()
    {
        var folder = Directory
            .CreateDirectory(Path.Combine(Path.GetTempPath(), "kvstore-test-ports-" + Environment.UserName))
            .FullName;
        for (var first = First; first + SliceSize <= FirstOfConnections(); first += SliceSize)
        {
            try
            {
                return new FileStream(
                    Path.Combine(folder, first.ToString(CultureInfo.InvariantCulture)),
                    FileMode.OpenOrCreate,
                    FileAccess.Write,
                    FileShare.None
                );
            }
            catch (IOException)
            {
                // Another test process has this one.
            }
        }

        throw new InvalidOperationException("all slices of ports are taken by test processes that run");
    }

    private static int FirstOfConnections()
    {
        if (!OperatingSystem.IsLinux())
            return FirstDynamic;
        var range = File.ReadAllText("/proc/sys/net/ipv4/ip_local_port_range")
            .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        return Math.Max(int.Parse(range[0], CultureInfo.InvariantCulture), 2 * First);
    }
}
