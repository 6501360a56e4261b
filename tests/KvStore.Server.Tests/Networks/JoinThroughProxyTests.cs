using System.Net;
using KvStore.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Server.Tests;

/// <summary>
/// A web server without routes stands in for two kinds of HTTP proxies: the proxy at m1's peer URL accepts HTTP/2 and
/// answers 404, and the proxy at m2's speaks only HTTP/1.1. Nothing listens at m3's peer URL.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class JoinThroughProxyTests
{
    private const string Advice = "the peer URL does not answer in gRPC; check TLS, and that any proxy";

    [Fact]
    public async Task Joiner_NamesTheProxies_ButBlamesNoneForAMemberThatIsDown()
    {
        using var cluster = await ProcessCluster.MakeAsync(new());
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            Listen(kestrel, cluster.Members[0], HttpProtocols.Http2);
            Listen(kestrel, cluster.Members[1], HttpProtocols.Http1);
        });
        await using var proxies = builder.Build();
        await proxies.StartAsync();
        var joiner = await cluster.MakeJoinerAsync();

        joiner.Start();
        await joiner.Process.WaitForExitAsync(Timeouts.Longer);

        joiner.Process.ExitCode.Should().Be(1);
        joiner.Process.Errors.Should().ContainAll($"m1: {Advice}", $"m2: {Advice}", "m3: connection error");
    }

    private static void Listen(KestrelServerOptions kestrel, ServerProcess member, HttpProtocols protocols) =>
        kestrel.Listen(IPAddress.Loopback, member.PeerPort, listen => listen.Protocols = protocols);
}
