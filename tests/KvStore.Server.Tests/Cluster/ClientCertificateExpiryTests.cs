using KvStore.Testing;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class ClientCertificateExpiryTests
{
    [Fact]
    public async Task Doctor_AfterAClientHasConnectedWithAnExpiringCertificate_NamesIt()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1);
        var script = Path.Combine(Checkout.Root, "deploy/certs/make-certs.sh");
        string[] words = ["KVSTORE_CERT_DAYS=5", script, cluster.Certificates, "client", "shop"];
        (await ChildProcess.RunAsync("env", words)).ExitCode.Should().Be(0);
        var shop = Kvctl
            .At(cluster.Url(cluster.Members[0]))
            .With(TestCertificates.CtlFlags(cluster.Certificates, "shop"));
        (await cluster.Ctl().RunAsync("doctor")).Output.Should().NotContain("ClientCertificateExpires");

        await shop.SucceedAsync("put", "key", "value");

        (await cluster.Ctl().RunAsync("doctor")).Output.Should().ContainAll("ClientCertificateExpires", "\"shop\"");
    }
}
