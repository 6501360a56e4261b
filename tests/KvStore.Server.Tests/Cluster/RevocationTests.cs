using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// GHSA-3wh4-j44w-pg92: etcd forgot the revocation list on one listener, when gRPC and HTTP had separate ports.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RevocationTests
{
    [Fact]
    public async Task Certificate_RevokedWhileAllRun_IsRefusedOnEveryPort()
    {
        using var folder = new TestFolder();
        var list = folder.Combine("crl.pem");
        await File.WriteAllTextAsync(list, RevocationLists.Empty);
        var free = FreePorts.Take(5);
        var http = free[0];
        var metrics = free[1];
        var proxied = free[2];
        var proxyMetrics = free[3];
        var forwarded = free[4];
        using var cluster = await ProcessCluster.StartWithTlsAsync(
            1,
            "--client-crl-file",
            list,
            "--peer-crl-file",
            list,
            "--listen-client-http-urls",
            "https://" + Address(http),
            "--listen-metrics-urls",
            "https://" + Address(metrics)
        );
        var member = cluster.Members[0];
        string Pem(string name) => Path.Combine(cluster.Certificates, name);
        using var proxy = new ServerProcess(
            Checkout.Server,
            "proxy",
            proxied,
            0,
            [
                "grpc-proxy",
                "start",
                "--endpoints",
                cluster.Url(member),
                "--cacert",
                Pem("ca.crt"),
                "--listen-addr",
                Address(proxied),
                "--metrics-addr",
                "https://" + Address(proxyMetrics),
                "--cert-file",
                Pem("m1.crt"),
                "--key-file",
                Pem("m1.key"),
                "--trusted-ca-file",
                Pem("ca.crt"),
                "--client-crl-file",
                list,
            ]
        );
        using var gateway = new ServerProcess(
            Checkout.Server,
            "gateway",
            forwarded,
            0,
            ["gateway", "start", "--endpoints", member.Endpoint, "--listen-addr", Address(forwarded)]
        );
        proxy.Start();
        gateway.Start();
        await proxy.UntilLoggedAsync("started gRPC proxy");
        await gateway.UntilLoggedAsync("ready to proxy client requests");
        var ports = new Dictionary<string, int>(StringComparer.Ordinal)
        {
            ["gRPC"] = member.ClientPort,
            ["HTTP"] = http,
            ["metrics"] = metrics,
            ["peers"] = member.PeerPort,
            ["proxy"] = proxied,
            ["proxy's metrics"] = proxyMetrics,
            ["gateway"] = forwarded,
        };
        // Use members' certificates, because both the client ports and the peer port accept them.
        using var revoked = X509Certificate2.CreateFromPemFile(Pem("m2.crt"), Pem("m2.key"));
        using var other = X509Certificate2.CreateFromPemFile(Pem("m3.crt"), Pem("m3.key"));
        (await ServingAsync(ports, revoked)).Should().Equal(ports.Keys);

        await File.WriteAllTextAsync(list + ".new", RevocationLists.Of(Pem("m2.crt")));
        File.Move(list + ".new", list, overwrite: true);

        (await ServingAsync(ports, revoked)).Should().BeEmpty();
        (await ServingAsync(ports, other)).Should().Equal(ports.Keys);
    }

    [Fact]
    public async Task Member_RevokedWhileAllRun_LosesItsConnectionsInBothDirections()
    {
        using var folder = new TestFolder();
        var list = folder.Combine("crl.pem");
        await File.WriteAllTextAsync(list, RevocationLists.Empty);
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, "--peer-crl-file", list);
        var leader = await cluster.LeaderAsync();
        var revoked = cluster.Members.First(member => member != leader);
        using var channel = cluster.Connect(revoked);
        Task<StatusResponse> StatusAsync() =>
            channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser);
        var id = (await StatusAsync()).Header.MemberId.ToString("x", CultureInfo.InvariantCulture);
        var entries = $"TCP streaming connection with remote peer\",\"remote-peer-id\":\"{id}\",\"channel\":\"Log\"";
        var others = cluster.Members.Where(member => member != revoked).ToList();
        await Task.WhenAll(others.Select(member => member.UntilLoggedAsync($"established {entries}")));

        var certificate = Path.Combine(cluster.Certificates, revoked.Name + ".crt");
        await File.WriteAllTextAsync(list + ".new", RevocationLists.Of(certificate));
        File.Move(list + ".new", list, overwrite: true);

        await leader.UntilLoggedAsync("closing the connection to a member");
        // A refused connection has a second left. On a busy machine, the member may miss its leader before its end.
        await Task.WhenAll(others.Select(member => member.UntilLoggedAsync($"lost {entries}")));
        await Until.ResultAsync(StatusAsync, static status => status.Leader == 0);
        await cluster.Ctl(leader).SucceedAsync("put", "password", "secret");
        (await cluster.Ctl(revoked).SucceedAsync("get", "password", "--consistency=s")).Should().BeEmpty();
    }

    [Theory]
    [InlineData("client", true)]
    [InlineData("metrics", true)]
    [InlineData("peer", false)]
    public void Expiry_EndsTheConnectionsOfClients_ButNotOfMembers(string role, bool ends)
    {
        var settings = Settings.Join(ServerCommandLine.Read([]), new Dictionary<string, string>());
        var files = new TlsSettings("own.crt", "own.key", "ca.crt", ClientCertificateDemanded: true);

        var listener = TlsSetup.ForListener(ServerOptionsReader.Read(settings), files, role, NullLogger.Instance)!;

        listener.EndsAtExpiry.Should().Be(ends);
    }

    private static string Address(int port) => string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{port}");

    private static async Task<List<string>> ServingAsync(Dictionary<string, int> ports, X509Certificate2 certificate)
    {
        var serving = new List<string>();
        foreach (var (name, port) in ports)
        {
            if (await AnswersAsync(port, certificate))
                serving.Add(name);
        }

        return serving;
    }

    /// <summary>
    /// True if the server begins HTTP/2 after the handshake. The server closes a refused connection without sending
    /// data.
    /// </summary>
    private static async Task<bool> AnswersAsync(int port, X509Certificate2 certificate)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, port, limit.Token);
        await using var tls = new SslStream(socket.GetStream());
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = "localhost",
            ApplicationProtocols = [SslApplicationProtocol.Http2],
            ClientCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true),
            CertificateChainPolicy = new X509ChainPolicy
            {
                RevocationMode = X509RevocationMode.NoCheck,
                DisableCertificateDownloads = true,
                VerificationFlags = X509VerificationFlags.AllowUnknownCertificateAuthority,
            },
        };
        try
        {
            await tls.AuthenticateAsClientAsync(options, limit.Token);
            await tls.WriteAsync(Http2Wire.Hello, limit.Token);
            return await tls.ReadAsync(new byte[1], limit.Token) > 0;
        }
        catch (Exception closed) when (closed is IOException or AuthenticationException)
        {
            return false;
        }
    }
}
