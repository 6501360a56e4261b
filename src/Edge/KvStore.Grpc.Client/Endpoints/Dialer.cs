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
    private readonly TlsClientHandshake? _tls = name.IsTls
        ? new TlsClientHandshake(name, options.Tls ?? new TlsClientOptions())
        : null;
    private volatile bool _doubtsScheme = options.ChecksScheme;

    /// <summary>
    /// Makes a connection, within the channel's time limit. Throws <see cref="SocketException"/> or
    /// <see cref="IOException"/>. No part of a request was sent by then.
    /// </summary>
    public async Task<Dialed> DialAsync(Version http, CancellationToken cancellationToken)
    {
        using var timer = new CancellationTokenSource(LongTimes.Limit(options.ConnectTimeout), options.Time);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            return await ConnectAsync(http, ended.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
            when (timer.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new SocketException((int)SocketError.TimedOut);
        }
    }

    private async Task<Dialed> ConnectAsync(Version http, CancellationToken cancellationToken)
    {
        if (name.Problem is { } problem)
            throw new IOException(problem);
        // First, so that a missing file is reported even while the server is down.
        var material = _tls is null ? null : await _tls.ReadFilesAsync(cancellationToken).ConfigureAwait(false);
        options.OnTrace?.Invoke($"{name.Address}: connecting");
        var socket = await ConnectSocketAsync(cancellationToken).ConfigureAwait(false);
        var connected = new DialedStream(socket);
        try
        {
            Stream stream = connected;
            if (_tls is not null)
                stream = await _tls.RunAsync(connected, material!, http, cancellationToken).ConfigureAwait(false);
            else if (http == HttpVersion.Version20)
                await MeetAsync(connected, cancellationToken).ConfigureAwait(false);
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
            if (
                _doubtsScheme
                && isUnexplained
                && await ProbeAsync(cancellationToken).ConfigureAwait(false) is { } wrongScheme
            )
                throw wrongScheme;
            throw;
        }
    }

    private async Task MeetAsync(DialedStream connected, CancellationToken cancellationToken)
    {
        await connected.MeetAsync(cancellationToken).ConfigureAwait(false);
        if (_doubtsScheme && !connected.BeginsWithFrame())
            throw new IOException(
                "the server did not answer with HTTP/2; check that this is the client port of a member"
            );
    }

    private async Task<DialException?> ProbeAsync(CancellationToken cancellationToken)
    {
        try
        {
            using var connection = new DialedStream(await ConnectSocketAsync(cancellationToken).ConfigureAwait(false));
            return await SchemeProbe.RunAsync(connection, name, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is IOException or SocketException or OperationCanceledException)
        {
            return null;
        }
    }

    private Task<Socket> ConnectSocketAsync(CancellationToken cancellationToken) =>
        AddressRace.ConnectAsync(name.ToDial(), OpenSocket, options.Time, cancellationToken);

    // Uses the same settings as HttpClient, and the kernel's keep-alive probes, because HTTP/2 pings do not work on an
    // upgraded connection.
    private Socket OpenSocket()
    {
        var isTcp = name.SocketPath is null;
        var socket = isTcp
            ? new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true }
            : new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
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
}

/// <summary>
/// A new connection: the stream for calls, and the stream of raw bytes below it. Without TLS they are the same.
/// </summary>
internal sealed record Dialed(Stream Stream, DialedStream Bytes);

/// <summary>
/// The raw bytes of a connection, with the state whether it is still open. Without TLS it also waits for the server's
/// first bytes (<see cref="SentPreface"/>). One reader and one writer at a time; <see cref="IsOpen"/> from any thread.
/// </summary>
internal sealed class DialedStream(Socket socket) : NetworkStream(socket, ownsSocket: true)
{
    public const string NoPreface = "error reading server preface: EOF";

    private SentPreface _preface;
    private volatile bool _isClosed;
    private volatile int _reads;

    /// <summary>
    /// False after it is disposed. The HTTP handler disposes it when the server closes the connection.
    /// </summary>
    public bool IsOpen => !_isClosed;

    /// <summary>
    /// Changes when bytes have arrived: the HTTP handler always has one read pending, and begins the next when that
    /// ends.
    /// </summary>
    public int Reads => _reads;

    /// <summary>
    /// Sends the HTTP/2 preface and waits for the server's first byte, which stays readable. Throws
    /// <see cref="EndOfStreamException"/> if the server closes the connection instead.
    /// </summary>
    public async Task MeetAsync(CancellationToken cancellationToken)
    {
        await base.WriteAsync(SentPreface.Bytes, cancellationToken).ConfigureAwait(false);
        _preface.OnSaid();
        await Socket.ReceiveAsync(Memory<byte>.Empty, SocketFlags.None, cancellationToken).ConfigureAwait(false);
        if (Socket.Available == 0)
            throw new EndOfStreamException(NoPreface);
    }

    /// <summary>
    /// After <see cref="MeetAsync"/>: whether the answer is HTTP/2. Its first byte is then the highest of a frame's
    /// length, which is 0.
    /// </summary>
    public bool BeginsWithFrame()
    {
        Span<byte> first = stackalloc byte[1];
        return Socket.Receive(first, SocketFlags.Peek) == 1 && first[0] == 0;
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        _preface.Unsaid(buffer) is { IsEmpty: false } rest
            ? base.WriteAsync(rest, cancellationToken)
            : ValueTask.CompletedTask;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        _reads++;
        return base.ReadAsync(buffer, cancellationToken);
    }

    /// <summary>
    /// Resets the connection, and drops the bytes that are not sent yet. The pending read fails, and with it all calls.
    /// </summary>
    public void Abort()
    {
        _isClosed = true;
        Socket.Close(timeout: 0);
    }

    protected override void Dispose(bool disposing)
    {
        _isClosed = true;
        base.Dispose(disposing);
    }
}
