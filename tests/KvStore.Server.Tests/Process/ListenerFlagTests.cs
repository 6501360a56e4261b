using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Flags whose effect is seen on the wire or in files of a running member.</summary>
[Trait("Tier", "e2e")]
public sealed class ListenerFlagTests
{
    [Fact]
    public async Task AutoTls_ServesACertificateOfItsOwnAndKeepsIt()
    {
        using var folder = new TestFolder();
        using var member = SecureMember(
            folder,
            "--cipher-suites",
            "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
            "--self-signed-cert-validity=2"
        );
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        var first = await ShownAsync(member);
        using var certificate = X509CertificateLoader.LoadCertificate(first.Certificate);
        certificate.Subject.Should().Be("O=etcd");
        certificate.MatchesHostname("127.0.0.1").Should().BeTrue();
        certificate
            .NotAfter.ToUniversalTime()
            .Should()
            .BeOnOrAfter(DateTime.UtcNow.AddYears(2).AddHours(-1))
            .And.BeOnOrBefore(DateTime.UtcNow.AddYears(2));
        if (!OperatingSystem.IsWindows())
            File.GetUnixFileMode(Path.Combine(folder.Combine("data"), "fixtures", "client", "key.pem"))
                .Should()
                .Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);

        await member.KillAsync();
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        var second = await ShownAsync(member);
        second.Certificate.Should().Equal(first.Certificate);
    }

    [Theory]
    [InlineData("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384)]
    [InlineData("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)]
    public async Task CipherSuites_AreTheOnesSpoken(string name, TlsCipherSuite suite)
    {
        using var folder = new TestFolder();
        using var member = SecureMember(folder, "--tls-max-version=TLS1.2", "--cipher-suites", name);
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        var shown = await ShownAsync(member);
        shown.Suite.Should().Be(suite);
    }

    [Fact]
    public async Task PeerAutoTls_JoinsThreeMembers()
    {
        using var cluster = await ProcessCluster.MakeAsync(
            new() { HasHttpsUrls = true, Flags = static _ => ["--auto-tls", "--peer-auto-tls"] }
        );
        await cluster.Awaiting(static all => all.StartAllAsync()).Should().NotThrowAsync();
    }

    [Fact]
    public async Task ReusePort_LetsTwoListenOnOne()
    {
        using var folder = new TestFolder();
        using var first = ServerProcess.OneMember(Checkout.Server, folder.Combine("first"), "--socket-reuse-port");
        var shared = string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{first.ClientPort}");
        using var second = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("second"),
            "--socket-reuse-port",
            "--listen-client-urls",
            shared,
            "--advertise-client-urls",
            shared
        );
        first.Start();
        await first.UntilReadyAsync(Timeouts.Usual);
        second.Start();
        await second.UntilReadyAsync(Timeouts.Usual);
    }

    [Fact]
    public async Task LogOutputs_AllGetTheLines()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--log-outputs",
            "stderr,stdout," + folder.Combine("a.log")
        );
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        await member.TerminateAsync();
        member.Process.Output.Should().Contain("ready to serve client requests");
        (await File.ReadAllTextAsync(folder.Combine("a.log"))).Should().Contain("ready to serve client requests");
    }

    private static ServerProcess SecureMember(TestFolder folder, params string[] further)
    {
        var plain = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"), further);
        var url = string.Create(CultureInfo.InvariantCulture, $"https://127.0.0.1:{plain.ClientPort}");
        return plain.With("--auto-tls", "--listen-client-urls", url, "--advertise-client-urls", url);
    }

    private static async Task<Session> ShownAsync(ServerProcess member)
    {
        using var socket = new TcpClient();
        await socket.ConnectAsync("127.0.0.1", member.ClientPort);
        // A self-signed certificate cannot be verified, so accept any certificate.
        await using var ssl = new SslStream(socket.GetStream(), leaveInnerStreamOpen: false, (_, certificate, _, _) =>
            certificate is not null
        );
        await ssl.AuthenticateAsClientAsync("127.0.0.1");
        return new Session(ssl.RemoteCertificate!.GetRawCertData(), ssl.NegotiatedCipherSuite);
    }

    private sealed record Session(byte[] Certificate, TlsCipherSuite Suite);
}
