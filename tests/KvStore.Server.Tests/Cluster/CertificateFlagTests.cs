using System.Net;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests the flags that decide which client and peer certificates are accepted.</summary>
[Trait("Tier", "e2e")]
public sealed class CertificateFlagTests
{
    private const string RefusedPeer = "rejected connection on peer endpoint";

    [Fact]
    public async Task TrustedCaFile_Alone_DemandsCertificates()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1, "--client-cert-auth=false");
        using var named = cluster.Connect(cluster.Members);
        await StatusAsync(named);
        using var nameless = new GrpcChannel(
            cluster.Url(cluster.Members[0]),
            new GrpcChannelOptions
            {
                Tls = cluster.ClientTls() with { CertificateFile = null, KeyFile = null },
                RepeatsMax = 0,
            }
        );
        await Awaiting(() => StatusAsync(nameless)).Should().ThrowExactlyAsync<GrpcException>();
        await cluster.Members[0].UntilLoggedAsync("rejected connection on client endpoint");
    }

    [Fact]
    public async Task ClientCertAllowedHostname_LetsOnlyThoseIn()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1, "--client-cert-allowed-hostname=localhost");
        // Connect with member m1's certificate, which names localhost. The usual client certificate names no host.
        using var allowed = Channel(cluster, "m1");
        await StatusAsync(allowed);
        using var other = Channel(cluster, "client");
        await Awaiting(() => StatusAsync(other)).Should().ThrowExactlyAsync<GrpcException>();
    }

    [Fact]
    public async Task PeerNames_NotAllowed_AreRefused()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var first = cluster.Members[0];
        foreach (
            var (allowing, refusing) in new[]
            {
                ("--peer-cert-allowed-cn=m2,m3", "--peer-cert-allowed-cn=m2"),
                ("--peer-cert-allowed-hostname=localhost", "--peer-cert-allowed-hostname=elsewhere.example"),
            }
        )
        {
            if (!first.Process.HasExited)
                await first.KillAsync();
            using var open = first.With(allowing);
            open.Start();
            await open.UntilReadyAsync();
            open.Process.Errors.Should().NotContain(RefusedPeer);
            await open.KillAsync();
            using var strict = first.With(refusing);
            strict.Start();
            await strict.UntilLoggedAsync(RefusedPeer);
        }
    }

    /// <summary>
    /// One member presents a peer client certificate for an IP address that it does not connect from.
    /// </summary>
    [Fact]
    public async Task PeerClientCertFile_IsShown_AndItsAddressCheckedUnlessSkipped()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        await TestCertificates.MakeAsync(cluster.Certificates, "member", "odd", "192.0.2.1");
        await cluster.Members[2].KillAsync();
        using var odd = cluster
            .Members[2]
            .With(
                "--peer-client-cert-file",
                Path.Combine(cluster.Certificates, "odd.crt"),
                "--peer-client-key-file",
                Path.Combine(cluster.Certificates, "odd.key")
            );
        odd.Start();
        foreach (var strict in cluster.Members.Take(2))
        {
            await strict.UntilLoggedAsync(RefusedPeer);
            await strict.KillAsync();
        }

        using var first = cluster.Members[0].With("--peer-skip-client-san-verification");
        using var second = cluster.Members[1].With("--peer-skip-client-san-verification");
        first.Start();
        second.Start();
        await first.UntilReadyAsync();
        await second.UntilReadyAsync();
        await odd.UntilReadyAsync();
        (first.Process.Errors + second.Process.Errors).Should().NotContain(RefusedPeer);
    }

    /// <summary>Uses the flags and probes of kubeadm's static pod, in their current and older spellings.</summary>
    [Theory]
    [InlineData("--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s")]
    [InlineData("--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s")]
    public async Task KubeadmsArguments_StartAMemberWhoseProbesAreWell(string check, string interval)
    {
        var metrics = string.Create(
            System.Globalization.CultureInfo.InvariantCulture,
            $"http://127.0.0.1:{FreePorts.Take(1)[0]}"
        );
        using var cluster = await ProcessCluster.StartWithTlsAsync(
            1,
            "--client-cert-auth=true",
            "--peer-client-cert-auth=true",
            check,
            interval,
            "--snapshot-count=10000",
            "--listen-metrics-urls=" + metrics
        );
        using var http = new HttpClient();
        foreach (
            var probe in new[]
            {
                "/livez",
                "/readyz",
                "/health?exclude=NOSPACE&serializable=true",
                "/health?serializable=false",
            }
        )
            (probe, (await http.GetAsync(new Uri(metrics + probe))).StatusCode).Should().Be((probe, HttpStatusCode.OK));
    }

    private static GrpcChannel Channel(ProcessCluster cluster, string name) =>
        new(
            cluster.Url(cluster.Members[0]),
            new GrpcChannelOptions { Tls = cluster.ClientTls(name: name), RepeatsMax = 0 }
        );

    private static Task<StatusResponse> StatusAsync(GrpcChannel channel) =>
        channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, new CallOptions());
}
