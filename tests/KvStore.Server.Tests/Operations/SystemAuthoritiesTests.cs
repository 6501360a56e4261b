using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>The programs read the system's CAs if they need them, and only then.</summary>
[Trait("Tier", "e2e")]
public sealed class SystemAuthoritiesTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly Dictionary<string, string> _variables;

    /// <summary>The system has the test's root CA and its intermediate CA.</summary>
    public SystemAuthoritiesTests()
    {
        using var root = Issue("root", issuer: null);
        using var intermediate = Issue("intermediate", root);
        Issue("direct", root).Dispose();
        Issue("indirect", intermediate).Dispose();
        File.WriteAllLines(SystemFile, [root.ExportCertificatePem(), intermediate.ExportCertificatePem()]);
        File.SetLastAccessTimeUtc(SystemFile, DateTime.UnixEpoch);
        _variables = new() { ["SSL_CERT_FILE"] = SystemFile, ["SSL_CERT_DIR"] = _folder.Combine("none") };
    }

    private string SystemFile => _folder.Combine("system.pem");

    private string Root => _folder.Combine("root.crt");

    private bool WasSystemRead => File.GetLastAccessTimeUtc(SystemFile) != DateTime.UnixEpoch;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Programs_WithTheirOwnCa_DoNotReadThem_AndChildrenKeepTheVariables()
    {
        using var member = await StartAsync("direct");
        var address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        string[] start = ["grpc-proxy", "start", "--listen-addr", address, "--endpoints", member.Endpoint];
        using var proxy = ChildProcess.Start(
            Checkout.Server,
            [.. start, "--cacert", Root, .. Pair("direct")],
            _variables,
            _folder.Path
        );
        await Kvctl.At(address).SucceedAsync("get", "key");
        var kvctl = CtlAt(member, "direct") with { Folder = _folder.Path };
        await kvctl.SucceedAsync("cluster", "create", "member1=127.0.0.1");

        var printed = await kvctl.SucceedAsync("--cacert", Root, "lock", "name", "printenv", "SSL_CERT_FILE");

        printed.Should().Be(SystemFile + "\n");
        WasSystemRead.Should().BeFalse();
        await kvctl.SucceedAsync("get", "key");
        Assert.SkipUnless(WasSystemRead, "this file system does not record reads");
    }

    [Fact]
    public async Task Certificates_WhoseIntermediateOnlyTheSystemHas_StillWork()
    {
        using var member = await StartAsync("indirect");
        (await CtlAt(member, "indirect").SucceedAsync("--cacert", Root, "put", "key", "value")).Should().Be("OK\n");
    }

    [Theory]
    [InlineData("--peer-trusted-ca-file=ca.crt", true)]
    [InlineData("--name=without-a-ca", false)]
    [InlineData("--peer-trusted-ca-file=ca.crt --archive-url=file:///archive", true)]
    [InlineData("--peer-trusted-ca-file=ca.crt --archive-url=s3://bucket/prefix", false)]
    public void Member_NeedsThem_ForABucketOrForPeersWithoutACa(string flags, bool areNeedless)
    {
        string[] words = [.. flags.Split(' ').Select(word => word.Replace("ca.crt", Root, StringComparison.Ordinal))];
        var settings = Settings.Join(ServerCommandLine.Read(words), new Dictionary<string, string>());
        ServerTrust.IsSelfContained(ServerOptionsReader.Read(settings)).Should().Be(areNeedless);
    }

    private Kvctl CtlAt(ServerProcess member, string certificate) =>
        Kvctl.At("https://" + member.Endpoint).With(Pair(certificate)) with
        {
            Environment = _variables,
        };

    private string[] Pair(string name) =>
        ["--cert", _folder.Combine(name + ".crt"), "--key", _folder.Combine(name + ".key")];

    private async Task<ServerProcess> StartAsync(string certificate)
    {
        using var plain = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));
        string[] tls =
        [
            $"--listen-client-urls=https://{plain.Endpoint}",
            $"--advertise-client-urls=https://{plain.Endpoint}",
            $"--cert-file={_folder.Combine(certificate + ".crt")}",
            $"--key-file={_folder.Combine(certificate + ".key")}",
            $"--trusted-ca-file={Root}",
            $"--peer-trusted-ca-file={Root}",
        ];
        var member = plain.With(tls).In(_variables);
        member.Start();
        await member.UntilReadyAsync();
        return member;
    }

    /// <summary>Writes NAME.crt and NAME.key. The certificate has no common name, as a proxy requires.</summary>
    private X509Certificate2 Issue(string name, X509Certificate2? issuer)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"O={name}", key, HashAlgorithmName.SHA256);
        var hosts = new SubjectAlternativeNameBuilder();
        hosts.AddIpAddress(System.Net.IPAddress.Loopback);
        request.CertificateExtensions.Add(hosts.Build());
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        var certificate = issuer is null
            ? request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(99))
            : request
                .Create(issuer, issuer.NotBefore, issuer.NotAfter, Guid.NewGuid().ToByteArray())
                .CopyWithPrivateKey(key);
        File.WriteAllText(_folder.Combine(name + ".crt"), certificate.ExportCertificatePem());
        File.WriteAllText(_folder.Combine(name + ".key"), key.ExportPkcs8PrivateKeyPem());
        return certificate;
    }
}
