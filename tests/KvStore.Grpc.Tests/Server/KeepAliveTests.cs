using System.Buffers.Binary;
using System.Text;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Keep-alive enforcement on real connections. A client that pings too often is sent the reason that gRPC clients
/// recognize.
/// </summary>
public sealed class KeepAliveTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task PingsTooOften_EndWithTheReason(bool tls)
    {
        using var files = new CertificateFolder();
        files.Sign("server");
        await using var host = await StartAsync(
            tls
                ? new TlsServerOptions
                {
                    CertificateFile = files.PathOf("server.pem"),
                    KeyFile = files.PathOf("server.key"),
                }
                : null
        );
        using var wire = await Http2Wire.ConnectAsync(host.Port, tls);
        await wire.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(1, TestMethods.Echo.Path, [1, 2])]);
        await wire.UntilAnsweredAsync(1);
        // The first ping after a response is allowed, and the next two count as too early. The server answers all
        // three, but closes the connection at the fourth ping.
        for (var i = 0; i < 3; i++)
        {
            await wire.SendAsync(Ping(i));
            BinaryPrimitives.ReadInt32BigEndian((await wire.UntilAsync(Http2Frame.Ping)).Payload).Should().Be(i);
        }

        await wire.SendAsync(Ping(3));
        Http2Frame? last = null;
        while (await wire.ReadAsync() is { } frame)
            last = frame;

        last!.Type.Should().Be(Http2Frame.GoAway);
        BinaryPrimitives.ReadInt32BigEndian(last.Payload).Should().Be(1);
        BinaryPrimitives.ReadInt32BigEndian(last.Payload.AsSpan(4)).Should().Be(0xb);
        Encoding.ASCII.GetString(last.Payload.AsSpan(8)).Should().Be("too_many_pings");
        using var another = await Http2Wire.ConnectAsync(host.Port, tls);
        await AssertServesAsync(another);
    }

    [Fact]
    public async Task PingFlood_WithCallsOpen_EndsThemAndTheConnection()
    {
        await using var host = await StartAsync(null);
        using var wire = await Http2Wire.ConnectAsync(host.Port);
        await wire.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(1, TestMethods.Chat.Path, [1], isLast: false)]);
        await wire.UntilAsync(Http2Frame.Data);
        await wire.SendAsync([.. Enumerable.Range(0, 100_000).SelectMany(Ping)]);
        // The GOAWAY frame is not checked, because it may be lost: closing a socket with unread bytes resets the
        // connection.
        await wire.DrainAsync();
        while (host.Middleware.CallsInFlight > 0)
            await Task.Yield();
        using var another = await Http2Wire.ConnectAsync(host.Port);
        await AssertServesAsync(another);
    }

    [Fact]
    public async Task ClientThatMeasuresTheWay_IsNotCutOff()
    {
        // .NET's client sends pings while it receives data, to size its flow-control windows.
        await using var host = await StartAsync(null);
        using var channel = new GrpcChannel(host.Endpoint);
        var large = new byte[1024 * 1024];
        for (var i = 0; i < 50; i++)
            (await channel.UnaryAsync(TestMethods.Echo.Path, large)).Length.Should().Be(large.Length);
    }

    private static Task<GrpcHost> StartAsync(TlsServerOptions? tls) =>
        GrpcHost.StartAsync(
            TestMethods.AddAll,
            kestrel: new GrpcKestrelOptions { Guard = new(PingTimeMin: TimeSpan.FromSeconds(5)) },
            tls: tls
        );

    private static byte[] Ping(int number)
    {
        var payload = new byte[8];
        BinaryPrimitives.WriteInt32BigEndian(payload, number);
        return Http2Wire.Frame(Http2Frame.Ping, 0, 0, payload);
    }

    private static async Task AssertServesAsync(Http2Wire wire)
    {
        await wire.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(1, TestMethods.Echo.Path, [1])]);
        await wire.UntilAnsweredAsync(1);
    }
}
