using System.Net;
using System.Net.Sockets;
using KvStore.Grpc.Client;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests servers that close the connection with a reason for which .NET has no specific exception type.
/// </summary>
public sealed class ClosingServerTests : IDisposable
{
    private const byte Headers = 1;

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);

    public ClosingServerTests() => _listener.Start();

    public void Dispose() => _listener.Dispose();

    [Theory]
    [InlineData(42, "tls: the server refused the client certificate: bad certificate")]
    [InlineData(48, "tls: the server refused the client certificate: unknown ca")]
    [InlineData(40, "tls: handshake failed: ")]
    public async Task Alert_IsKnownByItsCode(byte alert, string text)
    {
        using var channel = Connect("https");
        var call = channel.UnaryAsync("/a/Call", default);
        using var client = await _listener.AcceptTcpClientAsync();

        await client.GetStream().WriteAsync(new byte[] { 21, 3, 3, 0, 2, 2, alert });

        (await Awaiting(() => call).Should().ThrowExactlyAsync<GrpcException>())
            .Which.Status.Message.Should()
            .Contain(text);
    }

    [Fact]
    public async Task GoAway_IsALostConnection()
    {
        using var channel = Connect("http");
        var call = channel.UnaryAsync("/a/Call", default);
        using var client = await _listener.AcceptTcpClientAsync();
        var stream = client.GetStream();
        await stream.WriteAsync(new byte[] { 0, 0, 0, 4, 0, 0, 0, 0, 0 });
        await stream.ReadExactlyAsync(new byte[24]);
        for (var head = new byte[9]; head[3] != Headers; )
        {
            await stream.ReadExactlyAsync(head);
            if (((head[1] << 8) | head[2]) is > 0 and var length)
                await stream.ReadExactlyAsync(new byte[length]);
        }

        // Sends a GOAWAY frame with last stream ID 1 and the error code ENHANCE_YOUR_CALM.
        await stream.WriteAsync(new byte[] { 0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0xb });
        client.Client.Shutdown(SocketShutdown.Send);

        var failed = (await Awaiting(() => call).Should().ThrowExactlyAsync<GrpcException>()).Which;
        failed.GetBaseException().Should().BeOfType<HttpProtocolException>();
        failed.Code.Should().Be(StatusCode.Unavailable);
    }

    private GrpcChannel Connect(string scheme) =>
        new(
            $"{scheme}://{_listener.LocalEndpoint}",
            new GrpcChannelOptions
            {
                RepeatsMax = 0,
                ConnectTimeout = TimeSpan.FromMinutes(1),
                Tls = scheme == "https" ? new() { InsecureSkipVerify = true } : null,
            }
        );
}
