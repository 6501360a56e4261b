using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests the messages of kvctl and the member when TLS fails. The member requires TLS 1.3 and client certificates.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class TlsFailureTests(TlsFailureTests.TlsMember member) : IClassFixture<TlsFailureTests.TlsMember>
{
    private string Url => "https://" + member.Server.Endpoint;

    [Theory]
    [InlineData("ca.crt", "requires a client certificate")]
    [InlineData("other/ca.crt", "certificate signed by unknown authority")]
    public async Task EndpointHealth_NamesTheCause_BeforeEtcdctlsLines(string authority, string cause)
    {
        var errors = await UntilErrorsHaveAsync(
            cause,
            "--endpoints",
            Url,
            "--cacert",
            member.Folder.Combine(authority),
            "endpoint",
            "health"
        );
        errors.Split('\n')[0].Should().ContainAll(member.Server.Endpoint, cause);
        errors
            .Should()
            .EndWith(
                $"}}\n{Url} is unhealthy: failed to commit proposal: context deadline exceeded\nError: unhealthy cluster\n"
            );
    }

    /// <summary>Only OpenSSL refuses such a key, and only in a handshake. The second endpoint is down.</summary>
    [Theory]
    [InlineData("get k")]
    [InlineData("watch k")]
    [InlineData("lock name")]
    [InlineData("lease keep-alive 1")]
    [InlineData("make-mirror 127.0.0.1:1")]
    [InlineData("member replace old https://127.0.0.1:1")]
    public async Task Command_WithAKeyThatIsTooSmall_EndsAtOnceAndSaysWhy(string command)
    {
        var tls = await SelfSignedAsync("weak", keyBits: 512, end: DateTimeOffset.UtcNow.AddDays(1));

        string[] patient = ["--endpoints", $"{Url},https://127.0.0.1:1", "--command-timeout=1h"];
        using var kvctl = Kvctl.Plain.Start([.. patient, .. tls, .. command.Split(' ')]);
        await kvctl.WaitForExitAsync(Timeouts.Usual);

        kvctl.ExitCode.Should().Be(128);
        kvctl.Errors.Should().ContainAll("Error: tls: OpenSSL refuses this certificate", "at least 2048 bits");
    }

    [Fact]
    public async Task MakeMirror_WithAKeyForTheDestinationThatIsTooSmall_EndsAtOnceAndSaysWhy()
    {
        var tls = await SelfSignedAsync("weak", keyBits: 512, end: DateTimeOffset.UtcNow.AddDays(1));
        var forDestination = tls.Select(static word => word.Replace("--", "--dest-", StringComparison.Ordinal));

        using var kvctl = Kvctl.Plain.Start(["--endpoints", "127.0.0.1:1", "make-mirror", .. forDestination, Url]);
        await kvctl.WaitForExitAsync(Timeouts.Usual);

        kvctl.ExitCode.Should().Be(128);
        kvctl.Errors.Should().Contain("Error: tls: OpenSSL refuses this certificate");
    }

    [Fact]
    public async Task Watch_WithAnExpiredCertificate_SaysSo()
    {
        var tls = await SelfSignedAsync("expired", keyBits: 2048, end: DateTimeOffset.UtcNow.AddHours(-1));

        using var watch = Kvctl.Plain.Start(["--endpoints", Url, .. tls, "watch", "k"]);

        await watch.UntilPrintedAsync("the client certificate has expired");
    }

    [Fact]
    public async Task Command_WithADirectoryForAFile_SaysSo()
    {
        using var kvctl = Kvctl.Plain.Start("--endpoints", Url, "--cacert", member.Folder.Path, "get", "k");
        await kvctl.WaitForExitAsync(Timeouts.Usual);

        kvctl.Errors.Should().Contain($"Error: read {member.Folder.Path}: is a directory");
    }

    [Fact]
    public async Task Watch_WithoutACertificate_SaysWhy()
    {
        using var watch = Kvctl.Plain.Start(
            "--endpoints",
            Url,
            "--cacert",
            member.Folder.Combine("ca.crt"),
            "watch",
            "k"
        );

        await watch.UntilPrintedAsync("requires a client certificate");

        watch.Errors.Should().Contain("still trying");
    }

    [Fact]
    public async Task EndpointHealth_WithoutTls_SaysThatTheServerUsesIt() =>
        (await UntilErrorsHaveAsync("use https://", "--endpoints", member.Server.Endpoint, "endpoint", "health"))
            .Should()
            .Contain("the server uses TLS; use https://");

    [Fact]
    public async Task Defrag_ThatCannotConnect_NamesTheCause() =>
        (await UntilErrorsHaveAsync("use https://", "--endpoints", member.Server.Endpoint, "defrag"))
            .Should()
            .ContainAll("the server uses TLS", "Failed to defragment");

    /// <summary>The test checks an upper bound on connection attempts, so a slow machine cannot make it fail.</summary>
    [Fact]
    public async Task Get_WithoutACertificate_ConnectsOncePerBackOff()
    {
        const string Rejected = "client didn't provide a certificate";
        string[] get = ["--endpoints", Url, "--cacert", member.Folder.Combine("ca.crt"), "get", "k"];
        using (Kvctl.Plain.Start(["--dial-timeout=1m", "--command-timeout=1m", .. get]))
            await member.Server.Process.UntilPrintedAsync(Rejected);
        var before = member.Server.Process.Errors.Split(Rejected).Length;
        var run = new CtlRun();
        (await run.RunAsync(["--dial-timeout=1m", .. get])).Should().Be(1);
        run.Errors.Should().EndWith("Error: context deadline exceeded\n");
        (member.Server.Process.Errors.Split(Rejected).Length - before)
            .Should()
            .BeLessThan(10, "pauses that double from 0.25 s allow five attempts in 5 s");
    }

    [Fact]
    public async Task ClientInClearText_IsNamedInTheMembersLog()
    {
        using var client = Kvctl.Plain.Start(
            "--endpoints",
            "http://" + member.Server.Endpoint,
            "--command-timeout=1m",
            "get",
            "k"
        );
        await member.Server.Process.UntilPrintedAsync("tls: first record does not look like a TLS handshake");
        member
            .Server.Process.Errors.Should()
            .MatchRegex("rejected connection on client endpoint.*clear text to a TLS port and must use https://");
    }

    /// <summary>
    /// The test has its own member, so no other test writes to the log. The log line about a second client proves that
    /// all lines about the first client are written.
    /// </summary>
    [Fact]
    public async Task Client_WithAForeignCertificate_SendsNoClearText()
    {
        await using var own = new TlsMember();
        await own.InitializeAsync();
        await TestCertificates.MakeAsync(own.Folder.Combine("other"), "client", "stranger");
        string[] get =
        [
            "--endpoints",
            "https://" + own.Server.Endpoint,
            "--cacert",
            own.Folder.Combine("ca.crt"),
            "--dial-timeout=1m",
            "--command-timeout=1m",
            "--debug",
            "get",
            "k",
        ];
        using (
            var client = Kvctl.Plain.Start([
                .. get,
                "--cert",
                own.Folder.Combine("other/stranger.crt"),
                "--key",
                own.Folder.Combine("other/stranger.key"),
            ])
        )
            await client.UntilPrintedAsync("not connected");
        using (ChildProcess.Start(Checkout.Ctl, get))
            await own.Server.Process.UntilPrintedAsync("client didn't provide a certificate");
        own.Server.Process.Errors.Should().Contain("x509").And.NotContain("clear text to a TLS port");
    }

    /// <summary>The test connects 20 times, because closing the connection races with sending the TLS alert.</summary>
    [Fact]
    public async Task Client_WithAnOldTlsVersion_GetsAnAlertWithTheCause()
    {
        for (var attempt = 0; attempt < 20; attempt++)
        {
            using var socket = new TcpClient();
            await socket.ConnectAsync(IPAddress.Loopback, member.Server.ClientPort);
            await using var tls = new SslStream(socket.GetStream());
            var old = new SslClientAuthenticationOptions
            {
                TargetHost = "127.0.0.1",
                EnabledSslProtocols = SslProtocols.Tls12,
            };
            var refused = await Awaiting(() => tls.AuthenticateAsClientAsync(old))
                .Should()
                .ThrowAsync<AuthenticationException>();
            refused.Which.ToString().Should().Contain("alert protocol version");
        }
    }

    /// <summary>Writes a certificate with its key, and returns kvctl's flags for them.</summary>
    private async Task<string[]> SelfSignedAsync(string name, int keyBits, DateTimeOffset end)
    {
        using var key = RSA.Create(keyBits);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        using var certificate = request.CreateSelfSigned(end.AddDays(-2), end);
        await File.WriteAllTextAsync(member.Folder.Combine($"{name}.crt"), certificate.ExportCertificatePem());
        await File.WriteAllTextAsync(member.Folder.Combine($"{name}.key"), key.ExportPkcs8PrivateKeyPem());
        return TestCertificates.CtlFlags(member.Folder.Path, name);
    }

    /// <summary>
    /// Reruns a failing command until its standard error contains the text. Each run lasts until its timeout, so the
    /// timeout starts short, and doubles if the machine was too slow for one TLS handshake.
    /// </summary>
    private static async Task<string> UntilErrorsHaveAsync(string text, params string[] words)
    {
        for (var millis = 500; ; millis *= 2)
        {
            var run = new CtlRun();
            (await run.RunAsync([$"--command-timeout={millis}ms", "--dial-timeout=1m", .. words])).Should().Be(1);
            if (run.Errors.Contains(text, StringComparison.Ordinal) || millis > 10_000)
                return run.Errors;
        }
    }

    public sealed class TlsMember : IAsyncLifetime
    {
        private ProcessCluster? _cluster;

        public TestFolder Folder { get; } = new();

        public ServerProcess Server => _cluster!.Members[0];

        public async ValueTask InitializeAsync()
        {
            await TestCertificates.MakeAsync(Folder.Path, "ca");
            await TestCertificates.MakeAsync(Folder.Path, "member", "m1", "127.0.0.1");
            await TestCertificates.MakeAsync(Folder.Combine("other"), "ca");
            string[] flags =
            [
                "--cert-file",
                Folder.Combine("m1.crt"),
                "--key-file",
                Folder.Combine("m1.key"),
                "--trusted-ca-file",
                Folder.Combine("ca.crt"),
                "--peer-auto-tls",
                "--tls-min-version=TLS1.3",
            ];
            _cluster = await ProcessCluster.StartAsync(
                new()
                {
                    Members = 1,
                    HasHttpsUrls = true,
                    Flags = _ => flags,
                }
            );
        }

        public ValueTask DisposeAsync()
        {
            _cluster?.Dispose();
            Folder.Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
