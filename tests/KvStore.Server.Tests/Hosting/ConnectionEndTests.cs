using System.Net;
using System.Net.Sockets;
using KvStore.Grpc.Server;
using KvStore.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Server.Tests;

/// <summary>Tests when and how the server closes client connections.</summary>
public sealed class ConnectionEndTests : IAsyncLifetime
{
    private readonly ListenSockets _sockets = new(
        sharesPorts: false,
        new AnyAddress(isIpv4Only: false, NullLogger.Instance)
    );
    private readonly TaskCompletionSource<Socket> _begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private WebApplication _listener = null!;

    public async ValueTask InitializeAsync()
    {
        ServerUrl[] endpoints = [ServerUrl.Parse("listen-client-urls", "http://127.0.0.1:0")];
        _sockets.Bind("listen-client-urls", endpoints);
        // The listener keeps every call open, as it would a watch.
        var options = new ListenerOptions
        {
            Urls = endpoints,
            Flag = "listen-client-urls",
            Limits = new GrpcKestrelOptions(),
            Tls = _ => null,
            Pipeline = pipeline =>
                pipeline.Run(async http =>
                {
                    await http.Response.StartAsync();
                    _begun.TrySetResult(http.Features.Get<IConnectionSocketFeature>()!.Socket);
                    var aborted = new TaskCompletionSource();
                    await using var registration = http.RequestAborted.Register(aborted.SetResult);
                    await aborted.Task;
                }),
            Connections = new ConnectionLimit(10, TimeProvider.System),
        };
        _listener = await Listeners.StartAsync(_sockets, options, NullLogger.Instance);
    }

    public async ValueTask DisposeAsync()
    {
        await _listener.DisposeAsync();
        _sockets.Dispose();
    }

    /// <summary>Node.js half-closes like this in `socket.end()`, and would report a TCP reset as an error.</summary>
    [Fact]
    public async Task ClientThatEndsItsSideWithACallOpen_SeesTheEndAndNoReset()
    {
        using var client = await OpenCallAsync();
        client.Client.Shutdown(SocketShutdown.Send);
        var buffer = new byte[4096];
        while (await client.Client.ReceiveAsync(buffer).WaitAsync(Timeouts.Shortest) > 0)
        {
            // Discard the server's remaining bytes.
        }
    }

    /// <summary>Idle connections have no timeout, so only TCP keep-alive detects a client that has vanished.</summary>
    [Fact]
    public async Task ConnectionOfAClient_IsProbedByTheKernel()
    {
        using var client = await OpenCallAsync();
        var socket = await _begun.Task.WaitAsync(Timeouts.Shortest);
        Assert.NotEqual(0, socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive));
        Assert.Equal(30, socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime));
    }

    /// <summary>
    /// An idle connection must stay open, because a client's next call may come a day later. By default, Kestrel would
    /// close it after 130 s.
    /// </summary>
    [Fact]
    public void ConnectionWithoutCalls_IsKept()
    {
        var kestrel = new KestrelServerOptions();
        GrpcKestrel.Configure(kestrel, new GrpcKestrelOptions());
        kestrel.Limits.KeepAliveTimeout.Should().BeGreaterThan(TimeSpan.FromDays(365));
    }

    private async Task<TcpClient> OpenCallAsync()
    {
        var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, new Uri(_listener.Urls.Single()).Port);
        await client
            .GetStream()
            .WriteAsync((byte[])[.. Http2Wire.Hello, .. Http2Wire.Call(1, "/watch", [], isLast: false)]);
        await _begun.Task.WaitAsync(Timeouts.Shortest);
        return client;
    }
}
