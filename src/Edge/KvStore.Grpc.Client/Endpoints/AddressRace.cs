using System.Net;
using System.Net.Sockets;

namespace KvStore.Grpc.Client;

/// <summary>
/// Connects to the first address of a host that answers (RFC 8305). A name often has an address of a family that a
/// firewall drops. .NET tries one address after the other, and would spend the whole time limit on that one.
/// </summary>
internal static class AddressRace
{
    /// <summary>
    /// If an address takes longer than this to connect, the next one is tried in parallel (section 5).
    /// </summary>
    public static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(250);

    /// <summary>Connects to the target. If no address can be reached, throws the failure of the first.</summary>
    /// <param name="target">An address, or a name.</param>
    /// <param name="open">Makes a socket for one attempt.</param>
    /// <param name="attempt">Records the current step.</param>
    /// <param name="options">Gives the clock and the resolver.</param>
    /// <param name="cancellationToken">Ends all attempts.</param>
    public static async Task<Socket> ConnectAsync(
        EndPoint target,
        Func<Socket> open,
        DialAttempt attempt,
        GrpcChannelOptions options,
        CancellationToken cancellationToken
    )
    {
        if (target is IPEndPoint any && any.Address.Equals(IPAddress.IPv6Any))
        {
            // As in Go, [::] means this machine in both families. A container often has no IPv6 loopback.
            attempt.Enter(DialStep.Connect);
            IPEndPoint[] loopbacks = [new(IPAddress.IPv6Loopback, any.Port), new(IPAddress.Loopback, any.Port)];
            return await RaceAsync(loopbacks, open, options.Time, cancellationToken).ConfigureAwait(false);
        }

        if (target is not DnsEndPoint name)
        {
            attempt.Enter(DialStep.Connect);
            return await AttemptAsync(target, open, cancellationToken).ConfigureAwait(false);
        }

        attempt.Enter(DialStep.Lookup);
        var found = await options.Names.FindAsync(name.Host, cancellationToken).ConfigureAwait(false);
        attempt.Enter(DialStep.Connect);
        var turn = options.Rotation?.Next(name) ?? 0;
        var families = found
            .GroupBy(static address => address.AddressFamily)
            .Select(family => Rotated([.. family], turn));
        var interleaved = families
            .SelectMany(static family => family.Select(static (address, rank) => (Address: address, Rank: rank)))
            .OrderBy(static ranked => ranked.Rank);
        if (found.Length == 0)
            throw new SocketException((int)SocketError.NoData);
        IPEndPoint[] addresses = [.. interleaved.Select(ranked => new IPEndPoint(ranked.Address, name.Port))];
        return await RaceAsync(addresses, open, options.Time, cancellationToken).ConfigureAwait(false);
    }

    private static IPAddress[] Rotated(IPAddress[] addresses, uint turn)
    {
        var first = (int)(turn % addresses.Length);
        return [.. addresses[first..], .. addresses[..first]];
    }

    private static async Task<Socket> RaceAsync(
        IPEndPoint[] addresses,
        Func<Socket> open,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var attempts = new List<Task<Socket>>(addresses.Length);
        Task<Socket>? winner = null;
        while (
            winner is null
            && (attempts.Count < addresses.Length || attempts.Exists(static attempt => !attempt.IsCompleted))
        )
        {
            if (attempts.Count < addresses.Length)
                attempts.Add(AttemptAsync(addresses[attempts.Count], open, decided.Token));
            List<Task> awaited = [.. attempts.Where(static attempt => !attempt.IsFaulted && !attempt.IsCanceled)];
            if (awaited.Count > 0 && attempts.Count < addresses.Length)
                awaited.Add(Task.Delay(HeadStart, time, decided.Token));
            if (awaited.Count > 0)
                await Task.WhenAny(awaited).ConfigureAwait(false);
            winner = attempts.Find(static attempt => attempt.IsCompletedSuccessfully);
        }

        await decided.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(attempts.Cast<Task>()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        winner ??= attempts.Find(static attempt => attempt.IsCompletedSuccessfully);
        foreach (var second in attempts.Where(attempt => attempt != winner && attempt.IsCompletedSuccessfully))
            (await second.ConfigureAwait(false)).Dispose();
        return await (winner ?? attempts[0]).ConfigureAwait(false);
    }

    private static async Task<Socket> AttemptAsync(
        EndPoint address,
        Func<Socket> open,
        CancellationToken cancellationToken
    )
    {
        if (address.AddressFamily == AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6)
            throw new SocketException((int)SocketError.NetworkUnreachable);
        var socket = open();
        try
        {
            await socket.ConnectAsync(address, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
