using System.Diagnostics;
using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Server;

/// <summary>
/// The time limit for a server that the start of this process waits for, although it may be absent. The limit is short,
/// so that a dead address does not delay the start. But slow name servers must not use it up.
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
        // The other server may look up the names in our certificate, in both directions, and just as slowly.
        limit.CancelAfter(LongTimes.Limit(timeout + 2 * Stopwatch.GetElapsedTime(started)));
        return await asking;
    }

    /// <summary>Shares the lookup with the dialer.</summary>
    private static async Task LookUpAsync(EndpointName name, CancellationToken cancellationToken)
    {
        try
        {
            await NameLookup.Shared.FindAsync(name.Host, cancellationToken);
        }
        catch (Exception failed) when (failed is SocketException or ArgumentException or OperationCanceledException)
        {
            // The dialer reports it.
        }
    }
}
