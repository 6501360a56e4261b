using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>
/// Lets an HTTP/1 client close its sending side and still get its answer, as `nc` and `socat` do. Kestrel would abort
/// the request. But a client that has closed the whole connection looks the same until something is sent to it. So a
/// handler that may wait for ever must call <see cref="EndsWait"/>. Any thread.
/// </summary>
public sealed class HalfClose
{
    private readonly CancellationTokenSource _gone;
    private readonly CancellationToken _inputEnded;
    private readonly TimeProvider _time;

    private HalfClose(CancellationTokenSource gone, TimeProvider time, CancellationToken inputEnded) =>
        (_gone, _time, _inputEnded) = (gone, time, inputEnded);

    /// <summary>
    /// Until the result is disposed, a half-close by the client aborts the request, as in Go's server. Null for HTTP/2,
    /// where a half-close always ends the connection.
    /// </summary>
    /// <param name="http">The request that came over the network.</param>
    /// <param name="grace">How long the handler may still send after the half-close.</param>
    public static IDisposable? EndsWait(HttpContext http, TimeSpan grace = default) =>
        http.Features.Get<HalfClose>() is { } connection ? new Wait(connection, grace) : null;

    internal static async Task RunAsync(ConnectionContext connection, TimeProvider time, ConnectionDelegate next)
    {
        // The transport cancels this token when its input ends, for whatever reason.
        var inputEnded = connection.ConnectionClosed;
        var socket = connection.Features.Get<IConnectionSocketFeature>()?.Socket;
        using var gone = new CancellationTokenSource();
        var halfClose = new HalfClose(gone, time, inputEnded);
        using var watching = inputEnded.Register(() =>
        {
            // After a reset, a timeout or an abort, the socket is no longer connected.
            if (socket is not { Connected: true })
                halfClose.Abort();
        });
        connection.Features.Set(halfClose);
        connection.Transport = new Http1Input(connection.Transport);
        connection.ConnectionClosed = gone.Token;
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            connection.ConnectionClosed = inputEnded;
        }
    }

    private void Abort()
    {
        try
        {
            _gone.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The connection has ended meanwhile.
        }
    }

    private sealed class Wait : IDisposable
    {
        private readonly ITimer _timer;
        private readonly CancellationTokenRegistration _registration;

        public Wait(HalfClose connection, TimeSpan grace)
        {
            var never = Timeout.InfiniteTimeSpan;
            _timer = connection._time.CreateTimer(_ => connection.Abort(), null, never, never);
            _registration = connection._inputEnded.Register(() => _timer.Change(grace, never));
        }

        public void Dispose()
        {
            _registration.Dispose();
            _timer.Dispose();
        }
    }
}
