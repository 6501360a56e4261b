using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Primitives;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests the certificate rules other than chain validation: names, revocation lists, and side effects of a handshake.
/// </summary>
public sealed class CertificateRulesTests : IDisposable
{
    private readonly CertificateFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("a.example.com", true)]
    [InlineData("A.Example.Com.", true)]
    [InlineData("b.wild.example.com", true)]
    [InlineData("c.b.wild.example.com", false)]
    [InlineData("wild.example.com", false)]
    [InlineData("*.wild.example.com", true)]
    [InlineData("10.1.2.3", true)]
    [InlineData("[fd00::1]", true)]
    [InlineData("::ffff:10.1.2.3", true)]
    [InlineData("10.1.2.4", false)]
    [InlineData("12", false)]
    [InlineData("only-in-the-common-name", false)]
    [InlineData("", false)]
    [InlineData(".", false)]
    [InlineData("not a host", false)]
    public void HostName_CountsOnlyAsAlternativeName(string host, bool isFor)
    {
        var print = new Blueprint { Subject = TestNames.Subject((TestNames.CommonName, "only-in-the-common-name")) };
        print.Set(
            "2.5.29.17",
            false,
            TestNames.Alternative("dns:a.example.com", "dns:*.wild.example.com", "ip:10.1.2.3", "ip:fd00::1")
        );
        using var certificate = X509CertificateLoader.LoadCertificate(print.Sign(print));
        (CertificateNames.Refusal(certificate, [], [host]) is null).Should().Be(isFor);
    }

    [Fact]
    public void HostName_OfACertificateWithoutAlternativeNames_IsNotItsCommonName()
    {
        var print = new Blueprint { Subject = TestNames.Subject((TestNames.CommonName, "host.example.com")) };
        using var certificate = X509CertificateLoader.LoadCertificate(print.Sign(print));
        CertificateNames.Refusal(certificate, [], ["host.example.com"]).Should().NotBeNull();
        CertificateNames.Refusal(certificate, ["host.example.com"], []).Should().BeNull();
    }

    /// <summary>
    /// A reverse DNS look-up of a peer's address may give several names, and any of them may match its certificate. As
    /// in etcd, a wildcard matches any number of labels.
    /// </summary>
    [Theory]
    [InlineData(true, "other.invalid.", "m1.members.example.com.")]
    [InlineData(true, "M1.Zone.Members.Example.com")]
    [InlineData(false, "m1.members.example.org.")]
    [InlineData(false, "example.com.")]
    [InlineData(false)]
    public async Task Wildcard_OfAPeer_CoversAnyNameOfItsAddress(bool isAllowed, params string[] names)
    {
        var print = new Blueprint { Subject = TestNames.Subject((TestNames.CommonName, "m1")) };
        print.Set("2.5.29.17", false, TestNames.Alternative("dns:*.example.com"));
        using var certificate = X509CertificateLoader.LoadCertificate(print.Sign(print));
        var rules = new ClientCertificateRules(
            new TlsServerOptions
            {
                CertificateFile = "",
                KeyFile = "",
                ClientCaFile = _folder.CaFile,
                VerifyRemoteAddress = true,
                ReverseNames = (_, _) => Task.FromResult<IReadOnlyList<string>>(names),
            }
        );
        (await rules.RefusalAsync(certificate, new IPEndPoint(IPAddress.Loopback, 1), CancellationToken.None) is null)
            .Should()
            .Be(isAllowed);
    }

    [Fact]
    public async Task Name_OfAPeer_IsLookedUpWhileTheReverseLookupHangs()
    {
        var print = new Blueprint { Subject = TestNames.Subject((TestNames.CommonName, "m1")) };
        print.Set("2.5.29.17", false, TestNames.Alternative("dns:localhost"));
        using var certificate = X509CertificateLoader.LoadCertificate(print.Sign(print));
        var never = new TaskCompletionSource<IReadOnlyList<string>>();
        var rules = new ClientCertificateRules(
            new TlsServerOptions
            {
                CertificateFile = "",
                KeyFile = "",
                ClientCaFile = _folder.CaFile,
                VerifyRemoteAddress = true,
                ReverseNames = (_, ended) => never.Task.WaitAsync(ended),
            }
        );
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        (await rules.RefusalAsync(certificate, new IPEndPoint(IPAddress.Loopback, 1), limit.Token)).Should().BeNull();
    }

    [Fact]
    public void CommonName_BesideAnotherValue_IsSeen()
    {
        var print = new Blueprint
        {
            Subject = TestNames.Sets([
                (TestNames.SerialNumber, System.Formats.Asn1.UniversalTagNumber.PrintableString, "12"u8.ToArray()),
                (TestNames.CommonName, System.Formats.Asn1.UniversalTagNumber.UTF8String, "root"u8.ToArray()),
            ]),
        };
        using var certificate = X509CertificateLoader.LoadCertificate(print.Sign(print));
        CertificateNames.CommonName(certificate).Should().Be("root");
    }

    [Fact]
    public void RevocationLists_CutOrChanged_NeverForgetWhoIsRevoked()
    {
        var revoked = _folder.Sign("revoked");
        var other = _folder.Sign("other");
        _folder.Revoke(revoked, other);
        var pem = File.ReadAllBytes(_folder.CrlFile);
        var text = File.ReadAllText(_folder.CrlFile);
        var der = Convert.FromBase64String(text[PemEncoding.Find(text).Base64Data]);
        RevocationList.Parse(pem).Contains(revoked.SerialNumberBytes.Span).Should().BeTrue();
        RevocationList.Parse(der).Contains(revoked.SerialNumberBytes.Span).Should().BeTrue();
        foreach (var whole in new[] { pem, der, [.. pem, (byte)'\n', .. pem] })
        {
            // The loop stops early, because a PEM file without its last byte is still complete.
            for (var length = 0; length < whole.Length - 1; length++)
                AssertRefusedOrWhole(whole[..length], revoked);
        }

        var prng = new Prng(15);
        for (var i = 0; i < 2000; i++)
        {
            var damaged = der.ToArray();
            damaged[prng.Below(damaged.Length)] ^= (byte)(1 + prng.Below(255));
            TryParse(damaged); // Parsing may refuse the list, but must not fail in any other way.
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Addresses_InAStrangersCertificate_AreNotFetched(bool isClient)
    {
        using var named = new TcpListener(IPAddress.Loopback, 0);
        named.Start();
        var url = $"http://{named.LocalEndpoint}/";
        using var stranger = new CertificateFolder("stranger");
        stranger.Sign(
            "stranger",
            extensions:
            [
                new X509AuthorityInformationAccessExtension([url + "ocsp"], [url + "issuer.crt"]),
                CertificateRevocationListBuilder.BuildCrlDistributionPointExtension([url + "crl"]),
            ]
        );
        _folder.Sign("own");
        var (server, client) = isClient
            ? (_folder.PathOf("own"), stranger.PathOf("stranger"))
            : (stranger.PathOf("stranger"), _folder.PathOf("own"));
        var refused = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = await GrpcHost.StartAsync(
            table => table.AddEcho(),
            tls: new TlsServerOptions
            {
                CertificateFile = server + ".pem",
                KeyFile = server + ".key",
                ClientCaFile = _folder.CaFile,
                OnRejected = (_, reason, _) => refused.TrySetResult(reason),
            }
        );
        using var channel = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions
            {
                Tls = new TlsClientOptions
                {
                    CaFile = _folder.CaFile,
                    CertificateFile = client + ".pem",
                    KeyFile = client + ".key",
                },
            }
        );
        await Awaiting(() => channel.UnaryAsync(TestMethods.Echo.Path, default))
            .Should()
            .ThrowExactlyAsync<GrpcException>();
        if (isClient)
            await refused.Task.WaitAsync(TimeSpan.FromSeconds(20));
        named.Pending().Should().BeFalse();
    }

    private static void AssertRefusedOrWhole(byte[] file, X509Certificate2 revoked)
    {
        if (TryParse(file) is { } list)
            list.Contains(revoked.SerialNumberBytes.Span)
                .Should()
                .BeTrue("a damaged list lets a revoked certificate in");
    }

    private static RevocationList? TryParse(byte[] file)
    {
        try
        {
            return RevocationList.Parse(file);
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }
}
