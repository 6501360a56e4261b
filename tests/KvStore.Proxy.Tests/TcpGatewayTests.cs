using System.Net;
using System.Net.Sockets;
using KvStore.Grpc.Client;
using KvStore.Grpc.Testing;

namespace KvStore.Proxy.Tests;

[Trait("Tier", "e2e")]
public sealed class TcpGatewayTests
{
    [Fact]
    public void Endpoints_TakeTurnsByPriorityAndWeight_AndFailedOnesComeLastUntilTheRetryDelay()
    {
        ProxyTarget heavy = new(EndpointName.Parse("heavy:1"), 1, 3),
            light = new(EndpointName.Parse("light:1"), 1, 1),
            spare = new(EndpointName.Parse("spare:1"), 2);
        var time = new FakeTimeProvider();
        var targets = new GatewayTargets([spare, heavy, light], TimeSpan.FromMinutes(1), time);
        List<ProxyTarget> Four() => [.. Enumerable.Range(0, 4).Select(_ => targets.RoundRobinOrder()[0])];

        Four().Should().Equal(heavy, heavy, light, heavy);
        targets.OnFailed(heavy);
        targets.RoundRobinOrder().Should().Equal(light, spare, heavy);
        time.Advance(TimeSpan.FromMinutes(1));
        Four().Should().Equal(heavy, heavy, light, heavy);
    }

    [Fact]
    public async Task Connection_IsClosedWithoutAnEndpoint_AndForwardedAsSoonAsOneIsBack()
    {
        var endpoint = FreeAddress();
        await using var gateway = await RunningProxy.GatewayAsync(endpoint);
        using (var early = await ConnectAsync(IPEndPoint.Parse(gateway.Address)))
            (await ReadAllAsync(early)).Should().BeEmpty();
        using var member = new TcpListener(IPEndPoint.Parse(endpoint));
        member.Start();

        using var client = await ConnectAsync(IPEndPoint.Parse(gateway.Address));
        using var served = await member.AcceptSocketAsync().WaitAsync(Timeouts.Longer);

        await SendAllAsync(client, served);
        gateway.Log.Should().ContainInOrder("deactivated endpoint", "activated");
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Gateway_FullAndThenStopping_ServesItsOpenConnectionForTheStopTime(bool isInTime)
    {
        using TcpListener member = new(IPAddress.Loopback, 0),
            listener = new(IPAddress.Loopback, 0);
        member.Start();
        listener.Start();
        using var stop = new CancellationTokenSource();
        var running = new TcpGateway(
            new TcpGatewayOptions
            {
                Targets = [new(EndpointName.Parse(member.LocalEndpoint.ToString()!))],
                RetryDelay = TimeSpan.Zero,
                ConnectionsMax = 1,
                StopTime = isInTime ? 2 * Timeouts.Longer : TimeSpan.Zero,
            }
        ).RunAsync(listener.Server, stop.Token);
        using var client = await ConnectAsync(listener.LocalEndpoint);
        using var served = await member.AcceptSocketAsync().WaitAsync(Timeouts.Longer);
        using (var surplus = await ConnectAsync(listener.LocalEndpoint))
            (await ReadAllAsync(surplus)).Should().BeEmpty();
        await SendAllAsync(client, served);

        await stop.CancelAsync();

        if (isInTime)
            await SendAllAsync(served, client);
        else
            (await ReadAllAsync(client)).Should().BeEmpty();
        await running.WaitAsync(Timeouts.Longer);
    }

    [Fact]
    public async Task Endpoint_WhoseLookupHangs_IsOvertakenByTheNext_AndNamed()
    {
        using TcpListener member = new(IPAddress.Loopback, 0),
            listener = new(IPAddress.Loopback, 0);
        member.Start();
        listener.Start();
        using var stop = new CancellationTokenSource();
        var stopped = stop.Token.WaitHandle;
        var logger = new RecordingLogger();
        var running = new TcpGateway(
            new TcpGatewayOptions
            {
                Targets =
                [
                    new(EndpointName.Parse("slow.test:1"), Priority: 1),
                    new(EndpointName.Parse(member.LocalEndpoint.ToString()!), Priority: 2),
                ],
                RetryDelay = TimeSpan.FromHours(1),
                ConnectionsMax = 1,
                StopTime = TimeSpan.Zero,
                Logger = logger,
                Names = new NameLookup(_ => stopped.WaitOne() ? [] : [IPAddress.Loopback]),
            }
        ).RunAsync(listener.Server, stop.Token);
        using var client = await ConnectAsync(listener.LocalEndpoint);
        using var served = await member.AcceptSocketAsync().WaitAsync(Timeouts.Longer);

        await SendAllAsync(client, served);

        var deactivated = await logger.FirstAsync("deactivated endpoint", Timeouts.Longer);
        deactivated["error"].Should().Be("i/o timeout: the DNS lookup takes too long");
        await stop.CancelAsync();
        await running.WaitAsync(Timeouts.Longer);
    }

    private static async Task<Socket> ConnectAsync(EndPoint address)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(address);
        return socket;
    }

    /// <summary>
    /// Sends a megabyte and half-closes the socket. The receiver must get both the data and the end of the stream.
    /// </summary>
    private static async Task SendAllAsync(Socket from, Socket to)
    {
        var data = new byte[1 << 20];
        new Random(1).NextBytes(data);
        var reading = ReadAllAsync(to);
        await from.SendAsync(data).WaitAsync(Timeouts.Longer);
        from.Shutdown(SocketShutdown.Send);
        (await reading).AsSpan().SequenceEqual(data).Should().BeTrue();
    }

    private static async Task<byte[]> ReadAllAsync(Socket socket)
    {
        using var all = new MemoryStream();
        var buffer = new byte[64 * 1024];
        while (await socket.ReceiveAsync(buffer).WaitAsync(Timeouts.Longer) is > 0 and var length)
            all.Write(buffer, 0, length);
        return all.ToArray();
    }
}
