using System.Net;

namespace KvStore.Server.Tests;

public sealed class ListenSocketsTests
{
    /// <summary>As in etcd, the client listener and the peer listener each get their own free port.</summary>
    [Fact]
    public void PortZero_OfTwoListeners_IsAPortForEach()
    {
        using var sockets = new ListenSockets(
            sharesPorts: false,
            new AnyAddress(isIpv4Only: false, NullLogger.Instance)
        );
        sockets.Bind("listen-client-urls", [ServerUrl.Parse("listen-client-urls", "http://127.0.0.1:0")]);
        sockets.Bind("listen-peer-urls", [ServerUrl.Parse("listen-peer-urls", "http://127.0.0.1:0")]);
        var any = new IPEndPoint(IPAddress.Loopback, 0);
        using var one = sockets.Take(any);
        using var other = sockets.Take(any);
        other.LocalEndPoint.Should().NotBe(one.LocalEndPoint);
    }

    [Fact]
    public void SharedPort_MayBeBoundTwiceByOneMember()
    {
        using var sockets = new ListenSockets(
            sharesPorts: true,
            new AnyAddress(isIpv4Only: false, NullLogger.Instance)
        );
        var address = new IPEndPoint(IPAddress.Loopback, Testing.FreePorts.Take(1)[0]);
        sockets.Bind("listen-client-urls", [ServerUrl.Parse("listen-client-urls", $"http://{address}")]);
        sockets.Bind("listen-metrics-urls", [ServerUrl.Parse("listen-metrics-urls", $"http://{address}")]);
        using var one = sockets.Take(address);
        using var other = sockets.Take(address);
        other.LocalEndPoint.Should().Be(one.LocalEndPoint);
    }
}
