using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace KvStore.Testing;

public enum LinkFault
{
    None,

    /// <summary>
    /// The client's bytes are lost. A connection that has lost bytes is silent in both directions once the fault is
    /// over.
    /// </summary>
    DropsRequests,

    /// <summary>The member's bytes are lost. A connection that has lost bytes stays silent after the fault.</summary>
    DropsAnswers,

    /// <summary>All bytes are held until the fault ends, and then delivered even if the client has given up.</summary>
    Freezes,

    /// <summary>All open and new connections are reset.</summary>
    Resets,

    /// <summary>All bytes are delayed by <see cref="FaultyLink.Delay"/>.</summary>
    Delays,

    /// <summary>Each connection carries 100 kB a second.</summary>
    Trickles,
}

/// <summary>
/// A TCP link on loopback between clients and one member, with a fault that a test switches on and off, and a speed
/// that it can limit.
/// </summary>
public sealed class FaultyLink : IAsyncDisposable
{
    /// <summary>
    /// When a frozen link resumes, it pauses this long between the chunks that it held back. The member thus starts on
    /// a request before it reads the request's cancellation.
    /// </summary>
    private static readonly TimeSpan _thawPause = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// A rate-limited link may send the unused bandwidth of this much time in a burst, because timers fire late on a
    /// busy machine.
    /// </summary>
    private static readonly TimeSpan _burst = TimeSpan.FromMilliseconds(100);

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _closing = new();
    private readonly ConcurrentDictionary<Socket, bool> _clients = [];
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Lock _lock = new();
    private readonly Booking _sharedBooking = new();
    private readonly Task _accepting;
    private volatile Phase _phase = new(LinkFault.None);
    private int _held;
    private int _connections;
    private long? _bytesPerSecond;

    public FaultyLink(int memberPort)
    {
        MemberPort = memberPort;
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public string Endpoint => _listener.LocalEndpoint.ToString()!;

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public int MemberPort { get; }

    /// <summary>The member's address: the loopback, or an address in the test's own network namespaces.</summary>
    public IPAddress MemberAddress { get; init; } = IPAddress.Loopback;

    /// <summary>
    /// Makes the link a load balancer: maps the number of each new connection to a member's endpoint.
    /// </summary>
    public Func<int, IPEndPoint>? Balance { get; init; }

    /// <summary>Finds the ID of the process that has connected from a port, for <see cref="FreezeProcess"/>.</summary>
    public Func<int, int?>? FindProcess { get; init; }

    /// <summary>Gives each connection the whole speed of <see cref="Limit"/>, instead of a share.</summary>
    public bool LimitsEachConnection { get; init; }

    /// <summary>The time that <see cref="LinkFault.Delays"/> adds in each direction.</summary>
    public TimeSpan Delay { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The number of chunks that the link has read but not yet delivered.</summary>
    public int Held => Volatile.Read(ref _held);

    /// <summary>The number of connections accepted so far.</summary>
    public int Connections => Volatile.Read(ref _connections);

    public void Set(LinkFault fault)
    {
        var before = _phase;
        _phase = new Phase(fault);
        before.Over.TrySetResult();
        foreach (var client in fault == LinkFault.Resets ? _clients.Keys : [])
            client.Close(timeout: 0);
    }

    /// <summary>As <see cref="LinkFault.Freezes"/>, but new connections work.</summary>
    public void FreezeOpenConnections() => _phase = new Phase(LinkFault.Freezes) { ConnectionsMax = Connections };

    /// <summary>As <see cref="LinkFault.Freezes"/>, but only for the connections that one process makes.</summary>
    public void FreezeProcess(int process) => _phase = new Phase(LinkFault.Freezes) { Process = process };

    /// <summary>
    /// All connections share this speed from now on, as on a machine's network card. The link then reads no faster than
    /// it delivers, so senders feel the backpressure.
    /// </summary>
    public void Limit(long bytesPerSecond)
    {
        lock (_lock)
            _bytesPerSecond = bytesPerSecond;
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        await _accepting;
        _listener.Dispose();
        _closing.Dispose();
    }

    private async Task AcceptAsync()
    {
        var connections = new List<Task>();
        try
        {
            while (true)
            {
                connections.Add(CarryAsync(await _listener.AcceptSocketAsync(_closing.Token).ConfigureAwait(false)));
                connections.RemoveAll(static connection => connection.IsCompleted);
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections).ConfigureAwait(false);
        }
    }

    private async Task CarryAsync(Socket client)
    {
        var number = Interlocked.Increment(ref _connections);
        using var member = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        _clients[client] = true;
        try
        {
            client.NoDelay = true;
            if (_phase.Fault == LinkFault.Resets)
                return;
            var target = Balance?.Invoke(number) ?? new IPEndPoint(MemberAddress, MemberPort);
            await member.ConnectAsync(target, _closing.Token).ConfigureAwait(false);
            var port = ((IPEndPoint)client.RemoteEndPoint!).Port;
            var line = new Line(number, new Lazy<int?>(() => FindProcess?.Invoke(port)));
            await Task.WhenAll(
                    PassAsync(client, member, LinkFault.DropsRequests, line),
                    PassAsync(member, client, LinkFault.DropsAnswers, line)
                )
                .ConfigureAwait(false);
        }
        catch (Exception ended) when (IsEnd(ended))
        {
            // The member is unreachable or the link is closing. The client sees a closed connection.
        }
        finally
        {
            _clients.TryRemove(client, out _);
            client.Dispose();
        }
    }

    private async Task PassAsync(Socket from, Socket to, LinkFault dropping, Line line)
    {
        var pieces = Channel.CreateUnbounded<Piece>();
        var reading = ReadAsync(from, line, pieces.Writer);
        await foreach (var piece in pieces.Reader.ReadAllAsync().ConfigureAwait(false))
        {
            var (bytes, phase, delayed) = piece;
            try
            {
                await delayed.ConfigureAwait(false);
                if (phase.Fault == LinkFault.Freezes)
                    await phase.Over.Task.WaitAsync(_closing.Token).ConfigureAwait(false);
                if (phase.Fault == dropping)
                    line.DamagedSince ??= phase;
                if (phase.Fault != dropping && (line.DamagedSince ?? phase) == phase)
                    await to.SendAsync(bytes, _closing.Token).ConfigureAwait(false);
                var pause =
                    phase.Fault == LinkFault.Freezes ? _thawPause : TimeSpan.FromSeconds(bytes.Length / 100_000.0);
                if (phase.Fault == LinkFault.Freezes || _phase.Fault == LinkFault.Trickles)
                    await Task.Delay(pause, _closing.Token).ConfigureAwait(false);
            }
            catch (Exception ended) when (IsEnd(ended))
            {
                // Ignore the closed socket: the opposite direction may still have bytes to deliver.
            }

            Interlocked.Decrement(ref _held);
            piece.Handled.SetResult();
        }

        await reading.ConfigureAwait(false);
        to.Dispose();
    }

    private async Task ReadAsync(Socket from, Line line, ChannelWriter<Piece> pieces)
    {
        var buffer = new byte[64 * 1024];
        try
        {
            while (await from.ReceiveAsync(buffer, _closing.Token).ConfigureAwait(false) is > 0 and var length)
            {
                var phase = _phase is var current && current.Affects(line) ? current : new Phase(LinkFault.None);
                var limitDelay = Reserve(LimitsEachConnection ? line.Booking : _sharedBooking, length);
                var delay = (limitDelay ?? TimeSpan.Zero) + (phase.Fault == LinkFault.Delays ? Delay : TimeSpan.Zero);
                var piece = new Piece(buffer[..length], phase, Task.Delay(delay));
                Interlocked.Increment(ref _held);
                pieces.TryWrite(piece);
                if (limitDelay is not { } sendingTime)
                    continue;
                // A long link carries further bytes while these bytes are still on their way.
                var sent = phase.Fault == LinkFault.Delays ? Task.Delay(sendingTime) : piece.Handled.Task;
                await sent.ConfigureAwait(false);
            }
        }
        catch (Exception ended) when (IsEnd(ended))
        {
            // The socket is closed. The chunks that were read before are still delivered.
        }

        pieces.Complete();
    }

    /// <summary>
    /// Reserves bandwidth for these bytes. Returns how long they must wait, or null if the link has no rate limit.
    /// </summary>
    private TimeSpan? Reserve(Booking booking, int bytes)
    {
        lock (_lock)
        {
            if (_bytesPerSecond is not { } bytesPerSecond)
                return null;
            var now = _clock.Elapsed;
            var start = booking.BusyUntil > now - _burst ? booking.BusyUntil : now - _burst;
            booking.BusyUntil = start + TimeSpan.FromSeconds((double)bytes / bytesPerSecond);
            return booking.BusyUntil > now ? booking.BusyUntil - now : TimeSpan.Zero;
        }
    }

    private static bool IsEnd(Exception failure) =>
        failure is SocketException or ObjectDisposedException or OperationCanceledException;

    private sealed record Piece(byte[] Bytes, Phase Phase, Task Delayed)
    {
        /// <summary>Completes when the bytes were delivered or dropped.</summary>
        public TaskCompletionSource Handled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Phase(LinkFault fault)
    {
        public LinkFault Fault => fault;

        /// <summary>
        /// Connections are numbered as they are accepted. The fault affects only the connections up to this number.
        /// </summary>
        public int ConnectionsMax { get; init; } = int.MaxValue;

        /// <summary>If set, the connections of other processes do not have the fault.</summary>
        public int? Process { get; init; }

        public TaskCompletionSource Over { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool Affects(Line line) => line.Number <= ConnectionsMax && (Process is null || Process == line.Process);
    }

    private sealed class Line(int number, Lazy<int?> process)
    {
        public int Number => number;

        /// <summary>The ID of the client's process. The lookup is lazy, because it takes milliseconds.</summary>
        public int? Process => process.Value;

        public Phase? DamagedSince { get; set; }

        public Booking Booking { get; } = new();
    }

    private sealed class Booking
    {
        public TimeSpan BusyUntil { get; set; }
    }
}
