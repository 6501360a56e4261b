using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Testing;

/// <summary>
/// Hands out unused loopback ports below the ephemeral range, so that no outgoing connection takes a port before its
/// server listens. Each test process has its own slice of ports.
/// </summary>
public static class FreePorts
{
    /// <summary>Lower ports are left to the machine's services.</summary>
    private const int First = 10_000;

    /// <summary>The start of the ephemeral port range on macOS and Windows (RFC 6335).</summary>
    private const int FirstDynamic = 49_152;

    /// <summary>
    /// A test process uses at most a few hundred ports at once, so a port is reused long after its server has exited.
    /// </summary>
    private const int SliceSize = 500;

    // The lock file that reserves this process's slice of ports until the process exits.
    private static readonly FileStream _slice = TakeSlice();
    private static readonly int _firstOfSlice = int.Parse(Path.GetFileName(_slice.Name), CultureInfo.InvariantCulture);
    private static int _next;

    /// <summary>
    /// Returns unused ports. Skips the calling test on Windows: a test takes a port either to start the server, which
    /// needs Linux, or to have its connections refused at once.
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
    /// The probe socket must not listen. A child process that another thread is starting briefly inherits the socket,
    /// which would then accept connections and keep a server from binding the port.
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
        for (var first = First; first + SliceSize <= FirstEphemeralPort(); first += SliceSize)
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
                // Another test process has locked this slice.
            }
        }

        throw new InvalidOperationException("all slices of ports are taken by test processes that run");
    }

    private static int FirstEphemeralPort()
    {
        if (!OperatingSystem.IsLinux())
            return FirstDynamic;
        var range = File.ReadAllText("/proc/sys/net/ipv4/ip_local_port_range")
            .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        return Math.Max(int.Parse(range[0], CultureInfo.InvariantCulture), 2 * First);
    }
}
