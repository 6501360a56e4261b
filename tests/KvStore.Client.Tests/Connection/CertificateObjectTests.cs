using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc.Client;

namespace KvStore.Client.Tests;

/// <summary>Tests TLS with certificates that are objects instead of files.</summary>
[Trait("Tier", "e2e")]
public sealed class CertificateObjectTests(TlsMembers members) : IClassFixture<TlsMembers>
{
    [Theory]
    [InlineData(Members.Ours)]
    [InlineData(Members.Etcd)]
    public async Task Certificates_AreUsedAndChecked(string which)
    {
        using var own = Load("own");
        using var trusting = Connect(
            which,
            new TlsClientOptions { Certificate = own, CaCertificates = Authorities("own") }
        );
        await trusting.Kv.PutAsync("key", "value");
        using var mixed = Connect(which, new TlsClientOptions { Certificate = own, CaFile = members.Accepted.CaFile });
        await mixed.Kv.PutAsync("key", "value");

        using var distrusting = Connect(
            which,
            new TlsClientOptions { Certificate = own, CaCertificates = Authorities("other") }
        );
        await Awaiting(() => distrusting.Kv.GetAsync("key")).Should().ThrowAsync<KvConfigurationException>();
    }

    [Fact]
    public void Certificates_ThatCannotWorkOrWouldBeIgnored_AreRefused()
    {
        using var own = Load("own");
        TlsClientOptions[] invalid =
        [
            members.Accepted with
            {
                Certificate = own,
            },
            members.Accepted with
            {
                CaCertificates = Authorities("own"),
            },
            new() { CaCertificates = [] },
            new() { Certificate = Authorities("own")[0] },
            new() { IntermediateCertificates = Authorities("own") },
        ];
        foreach (var tls in invalid)
            Invoking(() => Connect(Members.Ours, tls)).Should().Throw<ArgumentException>().WithMessage("invalid TLS*");
    }

    private KvClient Connect(string which, TlsClientOptions tls) =>
        new(new KvClientOptions { Endpoints = [$"https://{members[which]}"], Tls = tls });

    private X509Certificate2 Load(string folder) =>
        X509Certificate2.CreateFromPemFile(members.File($"{folder}/client.crt"), members.File($"{folder}/client.key"));

    private X509Certificate2Collection Authorities(string folder)
    {
        var authorities = new X509Certificate2Collection();
        authorities.ImportFromPemFile(members.File($"{folder}/ca.crt"));
        return authorities;
    }
}
