using System.Diagnostics;
using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Server;

/// <summary>
/// Limits the wait at startup for another server, which may be down. The limit is short, so that a dead address does
/// not delay the start, and excludes the time of DNS lookups.
/// </summary>
internal static class DialLimit
{
    /// <summary>Runs <paramref name="ask"/> with a token that is cancelled when the time is over.</summary>
    public static async Task<T> RunAsync<T>(
        IEnumerable<EndpointName> names,
        TimeSpan timeout,
        Func<CancellationToken, Task<T>> ask,
        CancellationToken stop
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var started = Stopwatch.GetTimestamp();
        var asking = ask(limit.Token);
        await Task.WhenAny(asking, Task.WhenAll(names.Select(name => LookUpAsync(name, limit.Token))));
        // Extend the timeout by twice the time that our DNS lookups took: the other server may resolve our
        // certificate's names just as slowly, forward and reverse.
        limit.CancelAfter(LongTimes.Limit(timeout + 2 * Stopwatch.GetElapsedTime(started)));
        return await asking;
    }

    /// <summary>Waits for the host's DNS lookup, which the connection attempt shares.</summary>
    private static async Task LookUpAsync(EndpointName name, CancellationToken cancellationToken)
    {
        try
        {
            await NameLookup.Shared.FindAsync(name.Host, cancellationToken);
        }
        catch (Exception failed) when (failed is SocketException or ArgumentException or OperationCanceledException)
        {
            // The connection attempt reports the failed lookup.
        }
    }
}
