using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Testing;

/// <summary>
/// A TCP relay on loopback in front of one port. All its connections share one speed, as on a machine's network card.
/// It reads no faster than it delivers, so senders notice that.
/// </summary>
public sealed class SlowRelay : IAsyncDisposable
{
    /// <summary>Time that was not used counts for this long, because timers are late on a busy machine.</summary>
    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(100);

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _closing = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Lock _lock = new();
    private readonly Task _accepting;
    private double _bytesPerSecond = double.PositiveInfinity;
    private TimeSpan _busyUntil;

    public SlowRelay(int targetPort)
    {
        TargetPort = targetPort;
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public int TargetPort { get; }

    /// <summary>There is no limit before the first call.</summary>
    public void Limit(long bytesPerSecond)
    {
        lock (_lock)
            _bytesPerSecond = bytesPerSecond;
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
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

    private async Task CarryAsync(Socket accepted)
    {
        using var caller = accepted;
        using var target = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            caller.NoDelay = true;
            await target.ConnectAsync(IPAddress.Loopback, TargetPort, _closing.Token).ConfigureAwait(false);
            await Task.WhenAll(PassAsync(caller, target), PassAsync(target, caller)).ConfigureAwait(false);
        }
        catch (Exception ended) when (ended is SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // Both sides find their connection closed.
        }
    }

    private async Task PassAsync(Socket from, Socket to)
    {
        using var closedAtTheEnd = to;
        var buffer = new byte[64 * 1024];
        while (await from.ReceiveAsync(buffer, _closing.Token).ConfigureAwait(false) is > 0 and var length)
        {
            await Task.Delay(TakeTurn(length), _closing.Token).ConfigureAwait(false);
            await to.SendAsync(buffer.AsMemory(0, length), _closing.Token).ConfigureAwait(false);
        }
    }

    /// <summary>How long these bytes must wait.</summary>
    private TimeSpan TakeTurn(int bytes)
    {
        lock (_lock)
        {
            var now = _clock.Elapsed;
            _busyUntil =
                (_busyUntil > now - Burst ? _busyUntil : now - Burst) + TimeSpan.FromSeconds(bytes / _bytesPerSecond);
            return _busyUntil > now ? _busyUntil - now : TimeSpan.Zero;
        }
    }
}
