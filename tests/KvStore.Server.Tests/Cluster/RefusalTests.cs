using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A caller with no certificate, or with one from an unknown CA, is refused. The log says why.</summary>
[Trait("Tier", "e2e")]
public sealed class RefusalTests
{
    [Fact]
    public async Task ClientWithoutCertificate_IsRefusedAndLogged()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1);
        await AssertRefusedAsync(cluster, cluster.ClientTls() with { CertificateFile = null, KeyFile = null });
        await cluster.Members[0].UntilLoggedAsync("rejected connection on client endpoint");
    }

    [Fact]
    public async Task ClientOfAnotherAuthority_OrInClearText_IsRefused_AndTheRightOneServed()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1);
        var foreign = await cluster.MakeForeignCertificatesAsync();
        await AssertRefusedAsync(cluster, cluster.ClientTls(foreign));
        await cluster.Members[0].UntilLoggedAsync("rejected connection on client endpoint");

        using var clear = new GrpcChannel("http://" + cluster.Members[0].Endpoint);
        await Awaiting(() => StatusAsync(clear)).Should().ThrowExactlyAsync<GrpcException>();
        using var right = cluster.Connect(cluster.Members);
        (await StatusAsync(right)).Leader.Should().NotBe(0UL);
    }

    [Fact]
    public async Task PeerOfAnotherAuthority_IsRefusedAndLogged()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var foreign = await cluster.MakeForeignCertificatesAsync();
        var stranger = cluster.Members[2];
        await stranger.KillAsync();
        using var impostor = stranger.With(
            "--peer-cert-file",
            Path.Combine(foreign, "m1.crt"),
            "--peer-key-file",
            Path.Combine(foreign, "m1.key"),
            "--peer-trusted-ca-file",
            Path.Combine(foreign, "ca.crt")
        );
        impostor.Start();
        await cluster.Members[0].UntilLoggedAsync("rejected connection on peer endpoint");
        await cluster.Members[1].UntilLoggedAsync("rejected connection on peer endpoint");
        impostor.Process.Errors.Should().NotContain("ready to serve client requests");
    }

    private static async Task AssertRefusedAsync(ProcessCluster cluster, TlsClientOptions tls)
    {
        using var channel = new GrpcChannel(cluster.Url(cluster.Members[0]), new GrpcChannelOptions { Tls = tls });
        var exception = (await Awaiting(() => StatusAsync(channel)).Should().ThrowExactlyAsync<GrpcException>()).Which;
        exception.Status.Code.Should().Be(StatusCode.Unavailable);
    }

    private static Task<StatusResponse> StatusAsync(GrpcChannel channel) =>
        channel.UnaryAsync(
            GrpcPaths.Status,
            new StatusRequest(),
            StatusResponse.Parser,
            new CallOptions { Timeout = Timeouts.Shortest }
        );
}
