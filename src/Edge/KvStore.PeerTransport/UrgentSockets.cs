using System.Net.Sockets;
using System.Runtime.CompilerServices;

namespace KvStore.PeerTransport;

/// <summary>
/// Lets a socket bypass the thread pool, where a heartbeat would wait behind the work of all clients (ADR 0009).
/// </summary>
internal static class UrgentSockets
{
    /// <summary>
    /// From now on, the socket's reader continues on the runtime's thread that polls the sockets. The reader must never
    /// block, because other sockets depend on that thread.
    /// </summary>
    public static void BypassThreadPool(Socket socket)
    {
        try
        {
            SetPreferInlineCompletions(socket, true);
        }
        catch (MissingMethodException)
        {
            // On a runtime without this internal property, the socket still works through the thread pool.
        }
    }

    // The public switch, DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS, would also apply to readers that may block.
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "set_PreferInlineCompletions")]
    private static extern void SetPreferInlineCompletions(Socket socket, bool value);
}
