using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class CertificateFlagsTests
{
    /// <summary>
    /// The member requires a client certificate. kvctl runs with the CA, with verification skipped, and without the CA.
    /// </summary>
    [Fact]
    public async Task Certificates_AreShownAndVerified()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(members: 1);
        var server = cluster.Members[0];
        string File(string name) => Path.Combine(cluster.Certificates, name);

        string[] own = ["--cert", File("client.crt"), "--key", File("client.key")];
        (await PutAsync([.. own, "--cacert", File("ca.crt")])).Should().Be((0, "OK\n"));
        (await PutAsync([.. own, "--insecure-skip-tls-verify"])).Should().Be((0, "OK\n"));
        (await PutAsync(own)).Should().Be((1, ""));
        (await PutAsync("--cacert", File("ca.crt"))).Should().Be((1, ""));

        async Task<(int Code, string Output)> PutAsync(params string[] tls)
        {
            var run = new CtlRun();
            return (
                await run.RunAsync([
                    "--endpoints",
                    server.Endpoint,
                    "--command-timeout",
                    tls.Length > 4 ? "20s" : "500ms",
                    .. tls,
                    "put",
                    "a",
                    "b",
                ]),
                run.Output
            );
        }
    }
}
