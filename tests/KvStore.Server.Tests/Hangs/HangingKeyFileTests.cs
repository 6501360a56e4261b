using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests certificate and key files for which open() hangs forever, even after the file has been replaced.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class HangingKeyFileTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly int _tlsPort = FreePorts.Take(1)[0];

    private string TlsUrl => $"https://127.0.0.1:{_tlsPort}";

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Listener_KeepsItsCertificate_AndLoadsTheNextOne()
    {
        var own = _folder.Combine("own.pem");
        var first = WriteCertificate(own);
        using var member = await StartAsync("--cert-file", own, "--key-file", own);

        await HangingDisk.HangOpeningAsync(own);

        // Start more handshakes than the thread pool has threads, so that handshakes that block would exhaust the pool.
        var shown = await Task.WhenAll(
            Enumerable.Range(0, Environment.ProcessorCount + 100).Select(_ => ShownCertificateAsync())
        );
        shown.Should().AllBe(first);
        using var http = new HttpClient { Timeout = Timeouts.Shorter };
        (await MetricsPage.ReadAsync(http, member))[
            $"kvstore_certificate_expiration_timestamp_seconds{{file=\"{own}\"}}"
        ]
            .Should()
            .BePositive();
        (await member.IsHealthyAsync()).Should().BeTrue();
        await member.UntilLoggedAsync($"reading {own} hangs");
        var second = WriteCertificate(own);
        await Until.TrueAsync(async () => await ShownCertificateAsync() == second, 2 * Timeouts.Shorter);
    }

    [Fact]
    public async Task RevocationList_RefusesNewConnections_UntilItIsReplaced()
    {
        var own = _folder.Combine("own.pem");
        var list = _folder.Combine("revoked.pem");
        WriteCertificate(own);
        await File.WriteAllTextAsync(list, RevocationLists.Empty);
        using var member = await StartAsync(
            "--cert-file",
            own,
            "--key-file",
            own,
            "--trusted-ca-file",
            own,
            "--client-crl-file",
            list
        );
        var tls = new GrpcChannelOptions
        {
            Tls = new TlsClientOptions
            {
                CaFile = own,
                CertificateFile = own,
                KeyFile = own,
            },
            ConnectTimeout = Timeouts.Shorter,
        };
        using var connected = new GrpcChannel(TlsUrl, tls);
        await connected.PutAsync("k", "before");

        await HangingDisk.HangOpeningAsync(list);

        (await CanConnectAsync(tls)).Should().BeFalse();
        await member.UntilLoggedAsync($"cannot read the revocation list {list}: reading it hangs");
        await connected.PutAsync("k", "meanwhile");
        File.Delete(list);
        await File.WriteAllTextAsync(list, RevocationLists.Empty);
        await Until.TrueAsync(() => CanConnectAsync(tls), 2 * Timeouts.Shorter);
    }

    [Fact]
    public async Task Member_ConnectsToAPeerAgain()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(
            2,
            "--heartbeat-interval",
            "50",
            "--election-timeout",
            "500"
        );
        var stays = cluster.Members[0];
        var returns = cluster.Members[1];

        await HangingDisk.HangOpeningAsync(Path.Combine(cluster.Certificates, stays.Name + ".crt"));
        await returns.KillAsync();
        returns.Start();

        await returns.UntilReadyAsync(Timeouts.Shorter);
        using var channel = cluster.Connect(stays);
        (await channel.GetAsync("k", Timeouts.Shorter)).Count.Should().Be(0);
    }

    [Fact]
    public async Task GrpcProxy_GoesOnCalling()
    {
        var own = _folder.Combine("own.pem");
        var ofProxy = _folder.Combine("proxy.pem");
        WriteCertificate(own);
        WriteCertificate(ofProxy);
        using var member = await StartAsync("--cert-file", own, "--key-file", own);
        var port = FreePorts.Take(1)[0];
        using var proxy = new ServerProcess(
            Checkout.Server,
            "proxy",
            port,
            0,
            [
                "grpc-proxy",
                "start",
                "--endpoints",
                TlsUrl,
                "--listen-addr",
                $"127.0.0.1:{port}",
                "--cacert",
                own,
                "--cert",
                ofProxy,
                "--key",
                ofProxy,
            ]
        );
        proxy.Start();
        await proxy.UntilLoggedAsync("started gRPC proxy");
        using var channel = new GrpcChannel("http://" + proxy.Endpoint);
        await channel.PutAsync("k", "before");

        await HangingDisk.HangOpeningAsync(ofProxy);

        var puts = await Task.WhenAll(
            Enumerable.Range(0, 100).Select(_ => channel.PutAsync("k", "meanwhile", Timeouts.Shorter))
        );
        puts.Max(static put => put.Header.Revision).Should().Be(102);
    }

    [Fact]
    public async Task SigningKey_IsLoadedWhenItIsReplaced()
    {
        var key = _folder.Combine("jwt.key");
        await File.WriteAllTextAsync(key, "the first secret of thirty-two bytes");
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            _folder.Combine("data"),
            "--auth-token",
            $"jwt,sign-method=HS256,priv-key={key}"
        );
        member.Start();
        await member.UntilReadyAsync();

        await HangingDisk.HangOpeningAsync(key);

        await member.UntilLoggedAsync("reading the files hangs");
        File.Delete(key);
        await File.WriteAllTextAsync(key, "the second secret of thirty-two bytes");
        await member.UntilLoggedAsync("loaded new JWT signing keys");
    }

    /// <summary>Starts a member with a port for clear text and one for TLS.</summary>
    private async Task<ServerProcess> StartAsync(params string[] flags)
    {
        using var plain = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"), flags);
        var member = plain.With("--listen-client-urls", $"http://{plain.Endpoint},{TlsUrl}");
        member.Start();
        await member.UntilReadyAsync();
        return member;
    }

    private async Task<string> ShownCertificateAsync()
    {
        using var timeout = new CancellationTokenSource(Timeouts.Shorter);
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", _tlsPort, timeout.Token);
        await using var ssl = new SslStream(client.GetStream());
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = "127.0.0.1",
            AllowTlsResume = false,
            CertificateChainPolicy = HandshakePolicy.Create(),
            RemoteCertificateValidationCallback = static (_, shown, _, _) => shown is not null,
        };
        await ssl.AuthenticateAsClientAsync(options, timeout.Token);
        return ssl.RemoteCertificate!.GetSerialNumberString();
    }

    private async Task<bool> CanConnectAsync(GrpcChannelOptions options)
    {
        using var channel = new GrpcChannel(TlsUrl, options with { RepeatsMax = 0 });
        try
        {
            await channel.GetAsync("k", Timeouts.Shorter);
            return true;
        }
        catch (GrpcException)
        {
            return false;
        }
    }

    /// <summary>
    /// Replaces the file with a key and a self-signed certificate without a common name. Returns its serial number.
    /// </summary>
    private static string WriteCertificate(string path)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("O=test", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(System.Net.IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(
            DateTimeOffset.UtcNow.AddDays(-1),
            DateTimeOffset.UtcNow.AddDays(365)
        );
        File.WriteAllLines(path + ".new", [key.ExportECPrivateKeyPem(), certificate.ExportCertificatePem()]);
        File.Move(path + ".new", path, overwrite: true);
        return certificate.GetSerialNumberString();
    }
}
