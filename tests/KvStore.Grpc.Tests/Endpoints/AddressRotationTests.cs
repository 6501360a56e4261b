using System.Net;
using System.Net.Sockets;
using KvStore.Grpc.Client;

namespace KvStore.Grpc.Tests;

public sealed class AddressRotationTests
{
    [Fact]
    public async Task Connections_ToANameWithTwoAddresses_TakeTurns()
    {
        IPAddress[] addresses = [IPAddress.Loopback, IPAddress.Parse("127.0.0.2")];
        using var first = new TcpListener(addresses[0], 0);
        first.Start();
        var name = new DnsEndPoint("members.test", ((IPEndPoint)first.LocalEndpoint).Port);
        using var second = new TcpListener(addresses[1], name.Port);
        second.Start();
        var options = new GrpcChannelOptions
        {
            Names = new NameLookup(_ => addresses),
            Rotation = new AddressRotation(),
            Time = new FakeTimeProvider(),
        };

        foreach (var expected in new[] { first, second, first })
        {
            var attempt = new DialAttempt(target: 0, options.Time);
            using var socket = await AddressRace.ConnectAsync(name, Open, attempt, options, CancellationToken.None);
            socket.RemoteEndPoint.Should().Be(expected.LocalEndpoint);
        }
    }

    private static Socket Open() => new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
}
