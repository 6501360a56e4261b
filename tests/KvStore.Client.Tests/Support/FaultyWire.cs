using System.Net;
using System.Net.Sockets;

namespace KvStore.Client.Tests;

/// <summary>
/// A TCP relay between a client and a member, with two faults. It can drop the next response and close the connection,
/// after the member has executed the request. It can also go silent: open connections stay open but carry no data, as
/// after a power loss.
/// </summary>
internal sealed class FaultyWire : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly int _memberPort;
    private readonly CancellationTokenSource _closing = new();
    private readonly Task _accepting;
    private int _steals;
    private int _connected;
    private int _silentUpTo;

    public FaultyWire(int memberPort)
    {
        _memberPort = memberPort;
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public string Endpoint => $"127.0.0.1:{((IPEndPoint)_listener.LocalEndpoint).Port}";

    public int Stolen { get; private set; }

    /// <summary>Drops the member's next response, with any bytes that arrive together with it.</summary>
    public void StealNext() => Volatile.Write(ref _steals, 1);

    /// <summary>Stops relaying on the open connections. New connections still work.</summary>
    public void FallSilent() => Volatile.Write(ref _silentUpTo, Volatile.Read(ref _connected));

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        _listener.Stop();
        await _accepting;
        _closing.Dispose();
    }

    private async Task AcceptAsync()
    {
        var wires = new List<Task>();
        try
        {
            while (true)
                wires.Add(CarryAsync(await _listener.AcceptTcpClientAsync(_closing.Token)));
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(wires);
        }
    }

    private async Task CarryAsync(TcpClient client)
    {
        using var near = client;
        using var far = new TcpClient();
        await far.ConnectAsync(IPAddress.Loopback, _memberPort);
        var number = Interlocked.Increment(ref _connected);
        var requests = PumpAsync(number, near.GetStream(), far.GetStream(), mayBeStolen: false);
        var answers = PumpAsync(number, far.GetStream(), near.GetStream(), mayBeStolen: true);
        await Task.WhenAny(requests, answers);
        near.Close();
        far.Close();
        await Task.WhenAll(requests, answers);
    }

    /// <summary>
    /// Returns true if a frame belongs to a response (DATA or HEADERS, RFC 9113 §6), unlike pings, settings and window
    /// updates.
    /// </summary>
    private static bool HasAnswer(ReadOnlySpan<byte> frames)
    {
        const int headBytes = 9;
        while (frames.Length >= headBytes)
        {
            if (frames[3] is 0 or 1)
                return true;
            var length = headBytes + ((frames[0] << 16) | (frames[1] << 8) | frames[2]);
            frames = frames[Math.Min(length, frames.Length)..];
        }

        return false;
    }

    private async Task PumpAsync(int number, NetworkStream from, NetworkStream to, bool mayBeStolen)
    {
        var buffer = new byte[64 * 1024];
        try
        {
            while (await from.ReadAsync(buffer, _closing.Token) is var count and > 0)
            {
                if (number <= Volatile.Read(ref _silentUpTo))
                    continue;
                if (mayBeStolen && HasAnswer(buffer.AsSpan(0, count)) && Interlocked.Exchange(ref _steals, 0) == 1)
                {
                    Stolen++;
                    return;
                }

                await to.WriteAsync(buffer.AsMemory(0, count), _closing.Token);
            }
        }
        catch (Exception ended) when (ended is IOException or OperationCanceledException or ObjectDisposedException)
        {
            // One side has closed its connection, so the relay closes the other connection too.
        }
    }
}
