using System.Diagnostics;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvStore.Grpc;

namespace KvStore.Benchmarks;

/// <summary>
/// Sends its share of a step's puts over one connection, and connects again when that ends. One thread writes and one
/// reads, both in large pieces. The backlog takes no memory, because it is only a position in the schedule.
/// Thread-safe.
/// </summary>
internal sealed class PutSender : IDisposable
{
    /// <summary>A write ends at about this size, so that the answers to pings do not wait long behind puts.</summary>
    private const int WriteBytes = 128 * 1024;

    private const int ReadBytes = 64 * 1024;

    /// <summary>Waking for each put would cost more than the put. Puts that become due meanwhile go together.</summary>
    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(2);

    /// <summary>The writer waits this long if nothing is due, or if the reader will wake it.</summary>
    private static readonly TimeSpan _idleTick = TimeSpan.FromMilliseconds(50);

    private readonly SenderPlan _plan;
    private readonly Thread _writer;
    private readonly object _lock = new();
    private Socket? _socket;
    private PutConnection? _connection;
    private OverloadStep? _step;
    private long _turn;
    private long _lease;
    private TimeSpan _renewalInterval;
    private long _renewed;
    private bool _waitsForServer;
    private bool _isDisposed;

    public PutSender(SenderPlan plan)
    {
        _plan = plan;
        _writer = new Thread(Run) { IsBackground = true, Name = "put writer" };
        _writer.Start();
    }

    public int OpenPuts
    {
        get
        {
            lock (_lock)
                return _connection?.OpenPuts ?? 0;
        }
    }

    /// <summary>Follows this step from now on. What is left of the backlog of the step before is not sent.</summary>
    public void Follow(OverloadStep step)
    {
        lock (_lock)
        {
            _step = step;
            _turn = _plan.Index;
            Monitor.Pulse(_lock);
        }
    }

    public void KeepAlive(long lease, TimeSpan interval)
    {
        lock (_lock)
        {
            _lease = lease;
            _renewalInterval = interval;
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _socket?.Dispose();
            Monitor.Pulse(_lock);
        }

        _writer.Join();
    }

    private void Run()
    {
        while (true)
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            lock (_lock)
            {
                if (_isDisposed)
                    return;
                _socket = socket;
            }

            try
            {
                using var stream = Connect(socket);
                Serve(socket, stream);
            }
            catch (Exception failed) when (IsOfConnection(failed))
            {
                lock (_lock)
                {
                    _step?.OnClosed($"no connection: {failed.Message}");
                    Monitor.Wait(_lock, _idleTick);
                }
            }
        }
    }

    private Stream Connect(Socket socket)
    {
        socket.NoDelay = true;
        socket.Connect(_plan.Url.Host, _plan.Url.Port);
        var plain = new NetworkStream(socket, ownsSocket: false);
        if (_plan.Certificates is null)
            return plain;
        var options = _plan.Certificates.CreateSslOptions();
        options.TargetHost = _plan.Url.Host;
        options.ApplicationProtocols = [SslApplicationProtocol.Http2];
        var secure = new SslStream(plain);
        secure.AuthenticateAsClient(options);
        return secure;
    }

    private void Serve(Socket socket, Stream stream)
    {
        var connection = new PutConnection(_plan.Url, _plan.Bodies, OnEnded);
        lock (_lock)
            _connection = connection;
        var reader = new Thread(() => Read(socket, stream, connection)) { IsBackground = true, Name = "put reader" };
        reader.Start();
        try
        {
            while (NextOutput(connection) is { IsEmpty: false } output)
            {
                var began = Stopwatch.GetTimestamp();
                stream.Write(output.Span);
                if (!socket.Poll(0, SelectMode.SelectWrite))
                    Volatile.Read(ref _step)?.OnHeldBack(began);
            }
        }
        catch (Exception failed) when (IsOfConnection(failed))
        {
            // The reader fails too, and may first find the server's reason.
        }

        reader.Join();
    }

    /// <summary>Waits until there is something to send. Empty when the connection has ended.</summary>
    private ReadOnlyMemory<byte> NextOutput(PutConnection connection)
    {
        lock (_lock)
        {
            while (_connection == connection && !_isDisposed)
            {
                var now = Stopwatch.GetTimestamp();
                if (_lease != 0 && Stopwatch.GetElapsedTime(_renewed, now) >= _renewalInterval)
                {
                    _renewed = now;
                    connection.Renew(_lease);
                }

                var step = _step is { } last && now < last.End ? last : null;
                _waitsForServer = step is not null && !TryBeginDuePuts(connection, step, now);
                if (connection.OutputBytes > 0)
                    return connection.TakeOutput();
                Monitor.Wait(_lock, step is null || _waitsForServer ? _idleTick : _tick);
                if (_waitsForServer)
                    step!.OnHeldBack(now);
            }

            return default;
        }
    }

    /// <summary>False if the next put must wait for the server.</summary>
    private bool TryBeginDuePuts(PutConnection connection, OverloadStep step, long now)
    {
        while (step.IsTooLate(_turn, now))
            _turn += _plan.Senders;
        while (connection.OutputBytes < WriteBytes && step.DueOf(_turn, now) is var due && due <= now)
        {
            if (!connection.CanBeginPut || (long)connection.OpenPuts * _plan.Senders >= step.OpenPutsMax)
                return false;
            connection.BeginPut(new SentPut(step, due, now));
            step.OnSent();
            _turn += _plan.Senders;
        }

        return true;
    }

    private void Read(Socket socket, Stream stream, PutConnection connection)
    {
        var buffer = new byte[ReadBytes];
        var filled = 0;
        try
        {
            while (true)
            {
                filled += stream.ReadAtLeast(buffer.AsSpan(filled), minimumBytes: 1);
                var used = Receive(connection, buffer.AsSpan(0, filled));
                buffer.AsSpan(used..filled).CopyTo(buffer);
                filled -= used;
            }
        }
        catch (Exception failed) when (IsOfConnection(failed))
        {
            lock (_lock)
            {
                if (!_isDisposed)
                    _step?.OnClosed(failed.Message);
                connection.FailOpenPuts();
                _connection = null;
                Monitor.Pulse(_lock);
            }

            // Closing the socket ends a write that is blocked.
            socket.Dispose();
        }
    }

    private int Receive(PutConnection connection, ReadOnlySpan<byte> input)
    {
        lock (_lock)
        {
            var used = connection.Receive(input);
            if (connection.OutputBytes > 0 || (_waitsForServer && connection.CanBeginPut))
                Monitor.Pulse(_lock);
            return used;
        }
    }

    private void OnEnded(SentPut put)
    {
        var now = Stopwatch.GetTimestamp();
        put.Step.OnEnded(put, now);
        if (put.Outcome == PutOutcome.Done)
            _step!.OnAcknowledged(now);
        _plan.OnEnded(put);
    }

    private static bool IsOfConnection(Exception failed) =>
        failed
            is IOException
                or SocketException
                or ObjectDisposedException
                or AuthenticationException
                or InvalidDataException
                or GrpcException;
}

/// <param name="Url">The member's client URL.</param>
/// <param name="Certificates">Null without TLS.</param>
/// <param name="Bodies">The puts, which all senders share.</param>
/// <param name="Index">The sender's first turn in each schedule.</param>
/// <param name="Senders">How many senders take turns.</param>
/// <param name="OnEnded">Called for each put, on the thread that reads. It must be quick.</param>
internal sealed record SenderPlan(
    Uri Url,
    Certificates? Certificates,
    PutBodies Bodies,
    int Index,
    int Senders,
    Action<SentPut> OnEnded
);
