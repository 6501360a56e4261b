using System.Net;
using System.Net.Sockets;
using KvStore.Grpc.Client;

namespace KvStore.Grpc.Tests;

public sealed class LocalAddressTests
{
    [Fact]
    public async Task Connection_LeavesFromTheAddressThatWasChosen()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var endpoint = $"http://{(IPEndPoint)listener.LocalEndpoint}";
        using var channel = new GrpcChannel(
            endpoint,
            new GrpcChannelOptions { LocalAddress = IPAddress.Parse("127.0.0.2") }
        );
        using var ended = new CancellationTokenSource();
        var call = channel.UnaryAsync("/some/Method", ReadOnlyMemory<byte>.Empty, cancellationToken: ended.Token);
        using (var accepted = await listener.AcceptSocketAsync(TestContext.Current.CancellationToken))
            ((IPEndPoint)accepted.RemoteEndPoint!).Address.ToString().Should().Be("127.0.0.2");
        await ended.CancelAsync();
        await Awaiting(() => call).Should().ThrowExactlyAsync<GrpcException>();
    }
}
