using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>Tests which TLS clients are accepted, which are refused, and how refusals are logged.</summary>
public sealed class TlsTests : IDisposable
{
    private readonly CertificateFolder _folder = new();
    private readonly BlockingCollection<string> _rejected = [];

    public TlsTests()
    {
        _folder.Sign("server", forClient: false);
        _folder.Sign("alice", forServer: false);
    }

    public void Dispose()
    {
        _folder.Dispose();
        _rejected.Dispose();
    }

    [Fact]
    public async Task Client_WithACertificateOfOurAuthority_IsServedAndKnownByName()
    {
        await using var host = await StartAsync(Mutual());
        using var channel = Channel(host, "alice");
        (await channel.UnaryAsync(TestMethods.Echo.Path, default)).ToArray().Should().Equal("alice True"u8.ToArray());
        _rejected.Should().BeEmpty();
    }

    /// <summary>
    /// A client with several certificates chooses among them by the CA names in the server's request.
    /// </summary>
    [Fact]
    public async Task CertificateRequest_NamesTheAuthorities()
    {
        await using var host = await StartAsync(Mutual());
        var named = new ConcurrentBag<string>();
        using var connection = new TcpClient();
        await connection.ConnectAsync(IPAddress.Loopback, new Uri(host.TlsEndpoint).Port);
        await using var tls = new SslStream(
            connection.GetStream(),
            leaveInnerStreamOpen: false,
            (_, _, _, _) => true,
            (_, _, _, _, authorities) =>
            {
                foreach (var authority in authorities)
                    named.Add(authority);
                return null!;
            }
        );
        await tls.AuthenticateAsClientAsync("127.0.0.1");
        named.Distinct().Should().Equal(_folder.Authority.Subject);
    }

    [Fact]
    public async Task Client_WithoutCertificate_IsRefusedWithTheReason()
    {
        await using var host = await StartAsync(Mutual());
        using var channel = Channel(host, certificate: null);
        await AssertRefusedAsync(channel);
        NextRejection().Should().Be("tls: client didn't provide a certificate");
    }

    [Fact]
    public async Task Client_OfAnotherAuthority_IsRefusedWithTheReason()
    {
        using var other = new CertificateFolder("other authority");
        other.Sign("alice");
        await using var host = await StartAsync(Mutual());
        using var channel = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions
            {
                Tls = new TlsClientOptions
                {
                    CaFile = _folder.CaFile,
                    CertificateFile = other.PathOf("alice.pem"),
                    KeyFile = other.PathOf("alice.key"),
                },
            }
        );
        await AssertRefusedWithAnAlertAsync(channel);
        NextRejection().Should().StartWith("x509: ");
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Client_ExpiredOrForServersOnly_IsRefused(bool expired, bool serverOnly)
    {
        _folder.Sign("bob", forServer: true, forClient: !serverOnly, expired);
        await using var host = await StartAsync(Mutual());
        using var channel = Channel(host, "bob");
        await AssertRefusedAsync(channel);
        NextRejection()
            .Should()
            .StartWith(
                expired ? "x509: certificate has expired" : "x509: certificate specifies an incompatible key usage"
            );
    }

    [Fact]
    public async Task Revocation_WrittenWhileRunning_HoldsForTheNextConnection()
    {
        // C16 and GHSA-3wh4: the gRPC listener enforces the revocation list, also after the file was replaced.
        var alice = _folder.Sign("alice", forServer: false);
        _folder.Sign("bob", forServer: false);
        _folder.Revoke();
        await using var host = await StartAsync(Mutual() with { CrlFile = _folder.CrlFile });
        using (var before = Channel(host, "alice"))
            await before.UnaryAsync(TestMethods.Echo.Path, default);

        _folder.Revoke(alice);
        using var after = Channel(host, "alice");
        await AssertRefusedAsync(after);
        NextRejection().Should().Be($"certificate serial {alice.SerialNumber} is revoked");
        using var bob = Channel(host, "bob");
        await bob.UnaryAsync(TestMethods.Echo.Path, default);
    }

    [Fact]
    public async Task Revocation_OfAnAuthorityBetween_HoldsForWhatItSigned()
    {
        using var between = _folder.MakeIntermediate();
        between.Sign("alice", forServer: false);
        _folder.Revoke();
        await using var host = await StartAsync(Mutual() with { CrlFile = _folder.CrlFile });
        TlsClientOptions Alice() =>
            new()
            {
                CaFile = _folder.CaFile,
                CertificateFile = between.PathOf("alice.pem"),
                KeyFile = between.PathOf("alice.key"),
            };
        using (var before = new GrpcChannel(host.TlsEndpoint, new GrpcChannelOptions { Tls = Alice() }))
            await before.UnaryAsync(TestMethods.Echo.Path, default);

        _folder.Revoke(between.Authority);
        using var after = new GrpcChannel(host.TlsEndpoint, new GrpcChannelOptions { Tls = Alice() });
        await AssertRefusedAsync(after);
        NextRejection().Should().Be($"certificate serial {between.Authority.SerialNumber} is revoked");
    }

    [Fact]
    public async Task Names_OfTheServerThatAreNotAllowed_AreRefusedByTheClient()
    {
        await using var host = await StartAsync(Mutual() with { ClientCaFile = null });
        var tls = new TlsClientOptions { CaFile = _folder.CaFile, AllowedCommonNames = ["server"] };
        using (var right = new GrpcChannel(host.TlsEndpoint, new GrpcChannelOptions { Tls = tls }))
            await right.UnaryAsync(TestMethods.Echo.Path, default);
        using var wrong = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions { Tls = tls with { AllowedCommonNames = ["somebody"] } }
        );
        var refused = (
            await Awaiting(() => wrong.UnaryAsync(TestMethods.Echo.Path, default))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        refused.ToString().Should().Contain("common name server is not allowed");
    }

    [Fact]
    public async Task Certificate_ReplacedWhileRunning_IsShownToTheNextConnection()
    {
        await using var host = await StartAsync(Mutual() with { ClientCaFile = null });
        var first = await ServerSerialAsync(host);
        var renewed = _folder.Sign("server", forClient: false);
        first.Should().NotBe(renewed.SerialNumber);
        (await ServerSerialAsync(host)).Should().Be(renewed.SerialNumber);
    }

    [Fact]
    public async Task Certificate_ReplacedByRubbish_KeepsTheOneBeforeAndSaysSo()
    {
        var unreadable = new TaskCompletionSource<Exception>();
        await using var host = await StartAsync(
            Mutual() with
            {
                ClientCaFile = null,
                OnUnreadable = exception => unreadable.TrySetResult(exception),
            }
        );
        var first = await ServerSerialAsync(host);
        await File.WriteAllTextAsync(_folder.PathOf("server.pem"), "rubbish");
        (await ServerSerialAsync(host)).Should().Be(first);
        (await unreadable.Task.WaitAsync(Timeouts.Shortest)).Should().NotBeNull();
    }

    [Fact]
    public async Task Names_NotAllowed_AreRefused()
    {
        await using var host = await StartAsync(Mutual() with { AllowedCommonNames = ["bob"] });
        using var channel = Channel(host, "alice");
        await AssertRefusedWithAnAlertAsync(channel);
        NextRejection().Should().Be("client certificate authentication failed: common name alice is not allowed");
    }

    [Theory]
    [InlineData(SslProtocols.Tls12)]
    [InlineData(SslProtocols.Tls13)]
    public async Task Client_ThatIsRefused_NamesItsCertificateAsALikelyCause(SslProtocols version)
    {
        await using var host = await StartAsync(Mutual() with { AllowedCommonNames = ["bob"], Protocols = version });
        using var channel = Channel(host, "alice");
        (await AssertRefusedAsync(channel)).Message.Should().Match("*may have refused*the client certificate*");
    }

    [Fact]
    public async Task Address_NotInThePeersCertificate_IsRefused()
    {
        _folder.Sign("peer", address: "10.9.8.7");
        await using var host = await StartAsync(Mutual() with { VerifyRemoteAddress = true });
        using var right = Channel(host, "alice");
        await right.UnaryAsync(TestMethods.Echo.Path, default);
        using var wrong = Channel(host, "peer");
        await AssertRefusedAsync(wrong);
        NextRejection().Should().Be("tls: 127.0.0.1 does not match any of IPAddresses [10.9.8.7]");
    }

    [Fact]
    public async Task Client_DoesNotTrustTheServer_NeverSends()
    {
        using var other = new CertificateFolder("other authority");
        await using var host = await StartAsync(Mutual() with { ClientCaFile = null });
        using var untrusted = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions { Tls = new TlsClientOptions { CaFile = other.CaFile } }
        );
        (
            await Awaiting(() => untrusted.UnaryAsync(TestMethods.Echo.Path, default))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        )
            .Which.NeverSent.Should()
            .BeTrue();
        using var misnamed = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions
            {
                Tls = new TlsClientOptions { CaFile = _folder.CaFile, ServerName = "elsewhere" },
            }
        );
        (
            await Awaiting(() => misnamed.UnaryAsync(TestMethods.Echo.Path, default))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        )
            .Which.NeverSent.Should()
            .BeTrue();
        using var careless = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions { Tls = new TlsClientOptions { InsecureSkipVerify = true } }
        );
        await careless.UnaryAsync(TestMethods.Echo.Path, default);
    }

    [Fact]
    public async Task Http1_OverTls_IsServedBesideHttp2()
    {
        await using var host = await StartAsync(Mutual() with { ClientCaFile = null });
        using var handler = new HttpClientHandler { ServerCertificateCustomValidationCallback = (_, _, _, _) => true };
        using var http = new HttpClient(handler);
        using var answer = await http.GetAsync(new Uri(host.TlsEndpoint + "/health"));
        (await answer.Content.ReadAsStringAsync()).Should().Be("plain HTTP/1.1");
    }

    [Fact]
    public async Task ClearText_OnATlsListener_IsRejectedWithAReason()
    {
        await using var host = await StartAsync(Mutual());
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, host.Port);
        await socket.GetStream().WriteAsync("GET / HTTP/1.1\r\n\r\n"u8.ToArray());
        await DrainAsync(socket);
        NextRejection().Should().NotBe("EOF");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(6)]
    public async Task Client_ThatLeavesDuringTheHandshake_IsRejectedWithEof(int sentBytes)
    {
        await using var host = await StartAsync(Mutual());
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, host.Port);
        await socket.GetStream().WriteAsync(new byte[] { 22, 3, 1, 0, 200, 1 }.AsMemory(0, sentBytes));
        socket.Client.Shutdown(SocketShutdown.Send);
        NextRejection().Should().Be("EOF");
    }

    [Fact]
    public async Task Nothing_Said_IsClosedWhenTheHandshakeTimeIsOver()
    {
        // CVE-2026-73500: silent connections must not pile up.
        var time = new RecordingFakeTime();
        await using var host = await StartAsync(Mutual(), new GrpcKestrelOptions { Time = time });
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, host.Port);
        await Until.TrueAsync(() => time.Timers.Count > 0, Timeouts.Shortest);
        time.Advance(TimeSpan.FromSeconds(10));
        await DrainAsync(socket);
        NextRejection().Should().Be("tls: handshake timed out");
    }

    private TlsServerOptions Mutual() =>
        new()
        {
            CertificateFile = _folder.PathOf("server.pem"),
            KeyFile = _folder.PathOf("server.key"),
            ClientCaFile = _folder.CaFile,
            OnRejected = (_, reason, _) => _rejected.Add(reason),
        };

    private static Task<GrpcHost> StartAsync(TlsServerOptions tls, GrpcKestrelOptions? kestrel = null) =>
        GrpcHost.StartAsync(
            table =>
                table.AddText(call =>
                    $"{(call.PeerCertificate is { } certificate ? CertificateNames.CommonName(certificate) : null)} {GrpcKestrel.IsEncrypted(call.Http)}"
                ),
            tls: tls,
            kestrel: kestrel
        );

    private GrpcChannel Channel(GrpcHost host, string? certificate) =>
        new(
            host.TlsEndpoint,
            new GrpcChannelOptions
            {
                Tls = new TlsClientOptions
                {
                    CaFile = _folder.CaFile,
                    CertificateFile = certificate is null ? null : _folder.PathOf($"{certificate}.pem"),
                    KeyFile = certificate is null ? null : _folder.PathOf($"{certificate}.key"),
                },
            }
        );

    private static async Task<GrpcException> AssertRefusedAsync(GrpcChannel channel)
    {
        var thrown = (
            await Awaiting(() => channel.UnaryAsync(TestMethods.Echo.Path, default))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        // With TLS 1.3, the client finishes its handshake before it learns of the refusal. Even so, it must not have
        // sent the call.
        (thrown.Code, thrown.NeverSent).Should().Be((StatusCode.Unavailable, true));
        return thrown;
    }

    private static async Task AssertRefusedWithAnAlertAsync(GrpcChannel channel) =>
        (await AssertRefusedAsync(channel)).ToString().Should().Contain("alert handshake failure");

    private string NextRejection()
    {
        Assert.True(_rejected.TryTake(out var reason, Timeouts.Shortest));
        return reason;
    }

    internal static async Task<string> ServerSerialAsync(GrpcHost host)
    {
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, host.Port);
        await using var ssl = new SslStream(socket.GetStream(), leaveInnerStreamOpen: false, (_, _, _, _) => true);
        await ssl.AuthenticateAsClientAsync("127.0.0.1");
        return ssl.RemoteCertificate!.GetSerialNumberString();
    }

    private static async Task DrainAsync(TcpClient socket)
    {
        try
        {
            var buffer = new byte[1000];
            while (await socket.GetStream().ReadAsync(buffer).AsTask().WaitAsync(Timeouts.Shortest) > 0)
            {
                // Discards the TLS alert that the server may send before it closes.
            }
        }
        catch (IOException)
        {
            // A reset also means that the server has closed the connection.
        }
    }
}
