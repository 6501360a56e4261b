using System.Net;

namespace KvStore.Grpc;

/// <summary>
/// Looks up the addresses of host names. Callers that ask for a name while its lookup runs share that lookup; no answer
/// is cached. Thread-safe.
/// </summary>
/// <remarks>
/// .NET runs the lookups of one name one after the other, on the thread pool. With a silent name server each takes 5 s,
/// so the fourth connection to a host would wait for 20 s, and the blocked pool threads would delay other work.
/// </remarks>
internal sealed class NameLookup
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Task<IPAddress[]>> _running = new(StringComparer.OrdinalIgnoreCase);
    private readonly Func<string, IPAddress[]> _resolve;

    /// <param name="resolve">Blocks until it has the addresses of a name.</param>
    public NameLookup(Func<string, IPAddress[]> resolve) => _resolve = resolve;

    /// <summary>Asks the resolver of this machine.</summary>
    public static NameLookup Shared { get; } = new(Dns.GetHostAddresses);

    /// <summary>
    /// Throws <see cref="System.Net.Sockets.SocketException"/> if the name is unknown. Cancelling ends only the wait:
    /// the lookup goes on, and the next caller joins it.
    /// </summary>
    public Task<IPAddress[]> FindAsync(string host, CancellationToken cancellationToken)
    {
        if (IPAddress.TryParse(host, out var literal))
            return Task.FromResult<IPAddress[]>([literal]);
        lock (_lock)
        {
            if (!_running.TryGetValue(host, out var lookup))
            {
                lookup = Start(host);
                _running[host] = lookup;
            }
            return lookup.WaitAsync(cancellationToken);
        }
    }

    private Task<IPAddress[]> Start(string host)
    {
        var lookup = BlockingWork.RunAsync(() => Resolve(host));
        // Observe the exception, because all callers may have stopped waiting.
        _ = lookup.ContinueWith(
            static failed => failed.Exception,
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted,
            TaskScheduler.Default
        );
        return lookup;
    }

    private IPAddress[] Resolve(string host)
    {
        try
        {
            return _resolve(host);
        }
        finally
        {
            lock (_lock)
                _running.Remove(host);
        }
    }
}
