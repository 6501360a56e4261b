using System.Buffers;
using System.Collections.Concurrent;
using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Proxy;

/// <summary>
/// Forwards each connection to one endpoint. It does not change the bytes, so TLS and users are between client and
/// member.
/// </summary>
internal sealed class TcpGateway(TcpGatewayOptions options)
{
    private const int BufferBytes = 32 * 1024;

    /// <summary>
    /// How long to dial an endpoint before also dialling the next. Longer than a satellite round trip, so that a
    /// distant endpoint with a better SRV priority still wins.
    /// </summary>
    private static readonly TimeSpan _headStart = TimeSpan.FromSeconds(1);

    /// <summary>
    /// After this time without data, the kernel sends TCP keep-alive probes, as a member does to its clients.
    /// </summary>
    private static readonly TimeSpan _probeAfter = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long a member may take to answer a TLS or HTTP/2 handshake, which it normally does at once. Shorter than the
    /// clients' own timeouts.
    /// </summary>
    private static readonly TimeSpan _greetingTimeMax = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _acceptBackoff = TimeSpan.FromMilliseconds(100);

    private readonly GatewayTargets _targets = new(options.Targets, options.RetryDelay, options.Time);
    private readonly GrpcChannelOptions _dialing = new() { Time = options.Time, Names = options.Names };
    private readonly ConcurrentDictionary<Task, bool> _open = [];
    private readonly LogThrottle _refusals = new(options.Time);

    /// <summary>
    /// Serves until <paramref name="stopping"/>. Then it closes the listener, and waits for the open connections.
    /// </summary>
    public async Task RunAsync(Socket listener, CancellationToken stopping)
    {
        using var closing = new CancellationTokenSource(Timeout.InfiniteTimeSpan, options.Time);
        try
        {
            while (true)
                await AcceptAsync(listener, stopping, closing.Token);
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            listener.Close();
            closing.CancelAfter(options.StopTime);
            await Task.WhenAll(_open.Keys);
        }
    }

    private async Task AcceptAsync(Socket listener, CancellationToken stopping, CancellationToken closing)
    {
        try
        {
            var client = await listener.AcceptAsync(stopping);
            if (_open.Count >= options.ConnectionsMax)
            {
                client.Dispose();
                OnRefused("too many connections; raise the open-files limit");
                return;
            }

            var serving = Task.Run(() => ServeAsync(client, closing), CancellationToken.None);
            _open[serving] = true;
            _ = serving.ContinueWith(served => _open.TryRemove(served, out _), TaskScheduler.Default);
        }
        catch (SocketException failure)
        {
            OnRefused(failure.Message);
            await Task.Delay(_acceptBackoff, options.Time, stopping);
        }
    }

    private void OnRefused(string reason)
    {
        if (_refusals.ShouldLog(out _))
            options.Logger.Warn("closing new connections", ("error", reason));
    }

    private async Task ServeAsync(Socket client, CancellationToken closing)
    {
        try
        {
            if (await ConnectAsync(closing) is not var (member, target, roundTrip))
            {
                OnRefused("no endpoint can be reached");
                return;
            }

            // A frozen member's kernel still accepts connections, so detect it by an unanswered TLS or HTTP/2
            // handshake.
            using var greeting = new Greeting(
                () => OnFailed(target, "no answer"),
                _greetingTimeMax + roundTrip,
                options.Time
            );
            using (member)
            {
                await StreamTasks.RunAsync(
                    [
                        ending => CopyAsync(client, member, greeting.OnAsked, ending),
                        ending => CopyAsync(member, client, greeting.OnAnswered, ending),
                    ],
                    closing
                );
            }
        }
        catch (Exception ended) when (ended is SocketException or OperationCanceledException)
        {
            // Closing both sockets tells the side that is still there.
        }
        finally
        {
            client.Dispose();
        }
    }

    /// <summary>Null if no endpoint can be reached.</summary>
    private async Task<Connected?> ConnectAsync(CancellationToken closing)
    {
        var ordered = _targets.RoundRobinOrder();
        var newest = new DialAttempt?[ordered.Count];
        var race = new DialRace<Connected>(
            ordered.Count,
            (attempt, ended) => AttemptAsync(ordered[attempt.Target], newest[attempt.Target] = attempt, ended),
            _dialing
        )
        {
            HeadStart = _headStart,
            Discard = static late => late.Member.Dispose(),
        };
        Connected? connected = null;
        try
        {
            connected = await race.RunAsync(closing);
            if (_targets.OnConnected(connected.Target))
                options.Logger.Info("activated", ("address", connected.Target.Endpoint.Text));
        }
        catch (Exception failure) when (failure is SocketException or SlowDialException)
        {
            // Each endpoint's failure is reported separately.
        }

        // Mark endpoints that lost the race despite their head start as failed, or they would delay the next
        // connections too.
        foreach (var (target, attempt) in ordered.Zip(newest).TakeWhile(tried => tried.First != connected?.Target))
        {
            if (attempt is not null)
                OnFailed(target, attempt.TooSlow().Message);
        }

        return connected;
    }

    private async Task<Connected> AttemptAsync(ProxyTarget target, DialAttempt attempt, CancellationToken ended)
    {
        try
        {
            var socket = await AddressRace.ConnectAsync(
                target.Endpoint.ToDial(),
                static () => new Socket(SocketType.Stream, ProtocolType.Tcp),
                attempt,
                _dialing,
                ended
            );
            return new Connected(socket, target, attempt.TimeInStep);
        }
        catch (SocketException failure) when (!ended.IsCancellationRequested)
        {
            OnFailed(target, failure.Message);
            throw;
        }
    }

    private void OnFailed(ProxyTarget target, string reason)
    {
        if (_targets.OnFailed(target))
            options.Logger.Warn("deactivated endpoint", ("address", target.Endpoint.Text), ("error", reason));
    }

    /// <summary>Copies one direction, then half-closes it. The other direction stays open.</summary>
    private static async Task CopyAsync(
        Socket from,
        Socket to,
        Action<ReadOnlyMemory<byte>> onFirstBytes,
        CancellationToken ending
    )
    {
        // Yield, so that a direction that always has data cannot keep the other from starting.
        await Task.Yield();
        to.NoDelay = true;
        SilentConnections.Probe(from, _probeAfter);
        for (var length = -1; length != 0; )
        {
            // An idle connection holds no buffer.
            await from.ReceiveAsync(Memory<byte>.Empty, ending);
            using var buffer = MemoryPool<byte>.Shared.Rent(BufferBytes);
            var isFirst = length < 0;
            length = await from.ReceiveAsync(buffer.Memory, ending);
            if (isFirst)
                onFirstBytes(buffer.Memory[..length]);
            for (var sent = 0; sent < length; )
                sent += await to.SendAsync(buffer.Memory[sent..length], ending);
        }

        to.Shutdown(SocketShutdown.Send);
    }

    private sealed record Connected(Socket Member, ProxyTarget Target, TimeSpan RoundTrip);
}

internal sealed record TcpGatewayOptions
{
    public required IReadOnlyList<ProxyTarget> Targets { get; init; }

    /// <summary>How long an endpoint that failed is tried only after all others.</summary>
    public required TimeSpan RetryDelay { get; init; }

    /// <summary>Maximum number of client connections. Each needs two file descriptors.</summary>
    public required int ConnectionsMax { get; init; }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>
    /// How long connections stay open when the gateway stops. A fixed time, because the gateway cannot see when calls
    /// end, and clients keep idle connections open.
    /// </summary>
    public TimeSpan StopTime { get; init; } = TimeSpan.FromSeconds(3);

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public NameLookup Names { get; init; } = NameLookup.Shared;
}
