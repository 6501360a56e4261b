using System.Net;
using System.Net.Sockets;

namespace KvStore.Grpc.Client;

/// <summary>
/// Connects to one server and waits for its first frame, which shows that the server is running and accepts us. A TCP
/// connection alone does not show that, because the kernel accepts connections even for a suspended process.
/// Thread-safe.
/// </summary>
internal sealed class Dialer(EndpointName name, GrpcChannelOptions options)
{
    /// <summary>
    /// After a probe has found no cause for a failure, this many further failures are not probed. Behind a round-robin
    /// balancer, each probe uses up the next member's turn. Without probes, the attempts reach every member of a
    /// cluster of seven.
    /// </summary>
    private const int UnprobedFailures = 6;

    /// <summary>
    /// Timeout for testing whether the server expects the other scheme (http or https). The test only explains a
    /// failure, so it must not delay the error for long.
    /// </summary>
    private static readonly TimeSpan _probeTimeMax = TimeSpan.FromSeconds(5);

    private readonly TlsClientHandshake? _tls = name.IsTls
        ? new TlsClientHandshake(name, options.Tls ?? new TlsClientOptions())
        : null;
    private volatile bool _doubtsScheme = options.ChecksScheme;
    private int _probesToSkip;

    /// <summary>
    /// Makes a connection, within the channel's time limit. Throws <see cref="SocketException"/> or
    /// <see cref="IOException"/>. No part of a request was sent by then.
    /// </summary>
    public Task<Dialed> DialAsync(
        Version http,
        Action<SlowDialException> onStalled,
        CancellationToken cancellationToken
    ) =>
        new DialRace<Dialed>(targets: 1, (attempt, ended) => AttemptAsync(http, attempt, ended), options)
        {
            Discard = static late => late.Stream.Dispose(),
            OnStalled = onStalled,
        }.RunAsync(cancellationToken);

    /// <summary>One attempt without a time limit, for a <see cref="DialRace{T}"/>.</summary>
    public async Task<Dialed> AttemptAsync(Version http, DialAttempt attempt, CancellationToken cancellationToken)
    {
        try
        {
            return await ConnectAsync(http, attempt, cancellationToken).ConfigureAwait(false);
        }
        catch (SocketException ended) when (ended.SocketErrorCode == SocketError.TimedOut)
        {
            // The kernel's connect timeout fired before ours.
            throw attempt.TooSlow();
        }
    }

    private async Task<Dialed> ConnectAsync(Version http, DialAttempt attempt, CancellationToken cancellationToken)
    {
        if (name.Problem is { } problem)
            throw new IOException(problem);
        // Read the certificates first, so that a missing file is reported even while the server is down.
        var material = _tls is null ? null : await _tls.ReadFilesAsync(cancellationToken).ConfigureAwait(false);
        options.OnTrace?.Invoke($"{name.Address}: connecting");
        var socket = await ConnectSocketAsync(attempt, cancellationToken).ConfigureAwait(false);
        var connected = new DialedStream(socket);
        try
        {
            Stream stream = connected;
            var pings =
                http == HttpVersion.Version20 && options.KeepAliveTime is not null
                    ? new PingTimer(connected, Endpoint.PingTime(options.KeepAliveTimeout))
                    : null;
            if (_tls is not null)
            {
                var secured = await _tls.RunAsync(connected, material!, http, attempt, cancellationToken)
                    .ConfigureAwait(false);
                secured.Pings = pings;
                stream = secured;
            }
            else
            {
                attempt.Enter(DialStep.FirstAnswer);
                connected.Pings = pings;
                if (http == HttpVersion.Version20)
                    await ExchangePrefaceAsync(connected, cancellationToken).ConfigureAwait(false);
            }

            _doubtsScheme &= http != HttpVersion.Version20;
            options.OnTrace?.Invoke($"{name.Address}: connected{(_tls is null ? "" : " over TLS")}");
            return new Dialed(stream, connected);
        }
        catch (Exception failure)
        {
            await connected.DisposeAsync().ConfigureAwait(false);
            var isUnexplained = failure is DialException known
                ? known is { Cause: ConnectionCause.Handshake, IsFromTlsServer: false }
                : failure is IOException or SocketException;
            if (!_doubtsScheme || !isUnexplained || Interlocked.Decrement(ref _probesToSkip) >= 0)
                throw;
            var wrongScheme = await ProbeAsync(cancellationToken).ConfigureAwait(false);
            Volatile.Write(ref _probesToSkip, wrongScheme is null ? UnprobedFailures : 0);
            if (wrongScheme is not null)
                throw wrongScheme;
            throw;
        }
    }

    private async Task ExchangePrefaceAsync(DialedStream connected, CancellationToken cancellationToken)
    {
        await connected.ExchangePrefaceAsync(cancellationToken).ConfigureAwait(false);
        if (_doubtsScheme && !connected.BeginsWithFrame())
            throw new IOException(
                "the server did not answer with HTTP/2; check that this is the client port of a member"
            );
    }

    private async Task<DialException?> ProbeAsync(CancellationToken cancellationToken)
    {
        using var timer = new CancellationTokenSource(_probeTimeMax, options.Time);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            var socket = await ConnectSocketAsync(new DialAttempt(target: 0, options.Time), ending.Token)
                .ConfigureAwait(false);
            using var connection = new DialedStream(socket);
            return await SchemeProbe.RunAsync(connection, name, ending.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is IOException or SocketException or OperationCanceledException)
        {
            return null;
        }
    }

    private Task<Socket> ConnectSocketAsync(DialAttempt attempt, CancellationToken cancellationToken) =>
        AddressRace.ConnectAsync(name.ToDial(), OpenSocket, attempt, options, cancellationToken);

    // Creates a socket with HttpClient's settings plus TCP keep-alive, because HTTP/2 pings do not work on an upgraded
    // connection.
    private Socket OpenSocket()
    {
        var isTcp = name.SocketPath is null;
        var socket = isTcp
            ? new Socket(SocketType.Stream, ProtocolType.Tcp)
            : new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            if (isTcp)
                TryDisableNagle(socket);
            if (isTcp && options.KeepAliveTime is { } silence)
                SilentConnections.GiveUp(socket, LongTimes.Pause(silence), LongTimes.Pause(options.KeepAliveTimeout));
            if (isTcp && options.LocalAddress is { } own)
                socket.Bind(new IPEndPoint(own, 0));
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static void TryDisableNagle(Socket socket)
    {
        try
        {
            socket.NoDelay = true;
        }
        catch (SocketException)
        {
            // The system refuses the option. Calls are slower without it, but they work.
        }
    }
}
