using System.Net;
using System.Net.Sockets;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests endpoints that accept connections but never answer, like a frozen process. No call may wait for the connect
/// timeout, which is an hour unless a test sets it.
/// </summary>
public sealed class SilentEndpointTests : IDisposable
{
    private readonly TcpListener _silent = new(IPAddress.Loopback, 0);
    private readonly CertificateFolder _folder = new();

    public SilentEndpointTests()
    {
        _silent.Start();
        _folder.Sign("server", forClient: false);
    }

    private string Silent =>
        "127.0.0.1:"
        + ((IPEndPoint)_silent.LocalEndpoint).Port.ToString(System.Globalization.CultureInfo.InvariantCulture);

    public void Dispose()
    {
        _silent.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData(false, RepeatRule.Never)]
    [InlineData(false, RepeatRule.IfUnavailable)]
    [InlineData(true, RepeatRule.Never)]
    [InlineData(true, RepeatRule.IfUnavailable)]
    internal async Task Call_WhileOneEndpointIsSilent_IsAnsweredByTheOther(bool tls, RepeatRule rule)
    {
        await using var host = await StartAsync(tls);
        var scheme = tls ? "https://" : "http://";
        using var channel = Channel(TimeSpan.FromHours(1), scheme + Silent, tls ? host.TlsEndpoint : host.Endpoint);
        // There are more calls than endpoints, so the round robin reaches each endpoint.
        for (var i = (byte)0; i < 4; i++)
        {
            var answer = await channel
                .UnaryAsync(TestMethods.Echo.Path, new[] { i }, new CallOptions { Repeat = rule })
                .WaitAsync(Timeouts.Shortest);
            answer.ToArray().Should().Equal(i);
        }

        for (var i = 0; i < 3; i++)
        {
            using var stream = channel.OpenStream(TestMethods.Chat.Path, new CallOptions { Repeat = rule });
            await stream.WriteAsync("x"u8.ToArray()).WaitAsync(Timeouts.Shortest);
            (await stream.MoveNextAsync().AsTask().WaitAsync(Timeouts.Shortest)).Should().BeTrue();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Call_WhenAllEndpointsAreSilent_IsNeverSentAndSaysSo(bool tls)
    {
        var time = new FakeTimeProvider();
        using var channel = new GrpcChannel(
            (tls ? "https://" : "http://") + Silent,
            new GrpcChannelOptions
            {
                ConnectTimeout = TimeSpan.FromMilliseconds(20),
                Tls = new TlsClientOptions { CaFile = _folder.CaFile },
                Time = time,
            }
        );
        var call = channel.UnaryAsync(TestMethods.Echo.Path, default);
        using var accepted = await _silent.AcceptSocketAsync().WaitAsync(Timeouts.Shortest);
        await accepted.ReceiveAsync(new byte[1]).WaitAsync(Timeouts.Shortest);
        time.Advance(TimeSpan.FromMilliseconds(20));
        var step = tls ? "the TLS handshake" : "the server's first answer";
        var thrown = (
            await Awaiting(() => call.WaitAsync(Timeouts.Shortest)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.NeverSent.Should().BeTrue();
        thrown
            .Status.Should()
            .Be(
                new GrpcStatus(
                    StatusCode.Unavailable,
                    $"connection error: desc = \"transport: Error while dialing: dial tcp {Silent}: i/o timeout: {step} takes too long\""
                )
            );
    }

    [Fact]
    public async Task Call_WhenTheServerHangsUpWithoutAWord_IsNeverSentAndSaysSo()
    {
        using var channel = Channel(TimeSpan.FromHours(1), "http://" + Silent);
        var call = channel.UnaryAsync(TestMethods.Echo.Path, default);
        (await _silent.AcceptSocketAsync().WaitAsync(Timeouts.Shortest)).Shutdown(SocketShutdown.Send);
        var thrown = (
            await Awaiting(() => call.WaitAsync(Timeouts.Shortest)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.NeverSent.Should().BeTrue();
        thrown
            .Status.Should()
            .Be(
                new GrpcStatus(StatusCode.Unavailable, "connection error: desc = \"error reading server preface: EOF\"")
            );
    }

    [Fact]
    public async Task Call_CanceledWhileConnecting_EndsAtOnce()
    {
        using var channel = Channel(TimeSpan.FromHours(1), "http://" + Silent);
        using var cancel = new CancellationTokenSource();
        var call = channel.UnaryAsync(TestMethods.Echo.Path, default, cancellationToken: cancel.Token);
        using var accepted = await _silent.AcceptSocketAsync().WaitAsync(Timeouts.Shortest);
        await cancel.CancelAsync();
        var thrown = (
            await Awaiting(() => call.WaitAsync(Timeouts.Shortest)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(new GrpcStatus(StatusCode.Canceled, "context canceled"));
        channel.Dispose();
        (await EndAsync(accepted)).Should().Be(0);
    }

    [Fact]
    public async Task Connection_ThatWaitedTooLong_IsMadeAgain()
    {
        // A server eventually closes a connection that has sent only the HTTP/2 preface. The client must replace such a
        // connection before a put fails on it.
        var time = new FakeTimeProvider();
        await using var host = await GrpcHost.StartAsync(TestMethods.AddAll);
        using var endpoint = new Endpoint(
            EndpointName.Parse(host.Endpoint),
            new GrpcChannelOptions { Time = time },
            []
        );
        endpoint.IsReady.Should().BeFalse();
        await endpoint.ConnectAsync().WaitAsync(Timeouts.Shortest);
        endpoint.IsReady.Should().BeTrue();
        time.Advance(TimeSpan.FromSeconds(2));
        endpoint.IsReady.Should().BeFalse();
        await endpoint.ConnectAsync().WaitAsync(Timeouts.Shortest);
        endpoint.IsReady.Should().BeTrue();
    }

    private static async Task<int> EndAsync(Socket socket)
    {
        var buffer = new byte[64];
        int read;
        do
        {
            read = await socket.ReceiveAsync(buffer).WaitAsync(Timeouts.Shortest);
        } while (read > 0);
        return read;
    }

    private Task<GrpcHost> StartAsync(bool tls) =>
        GrpcHost.StartAsync(
            TestMethods.AddAll,
            tls: tls
                ? new TlsServerOptions
                {
                    CertificateFile = _folder.PathOf("server.pem"),
                    KeyFile = _folder.PathOf("server.key"),
                }
                : null
        );

    private GrpcChannel Channel(TimeSpan connectTimeout, params string[] endpoints) =>
        new(
            endpoints,
            new GrpcChannelOptions
            {
                ConnectTimeout = connectTimeout,
                Tls = new TlsClientOptions { CaFile = _folder.CaFile },
            }
        );
}
