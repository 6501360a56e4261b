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
        using var folder = new TestFolder();
        string File(string name) => Path.Combine(folder.Combine("certs"), name);
        foreach (var words in new[] { new[] { "ca" }, ["client", "client"], ["member", "m1", "127.0.0.1,localhost"] })
            await TestCertificates.MakeAsync(folder.Combine("certs"), words);
        string[] flags =
        [
            "--cert-file",
            File("m1.crt"),
            "--key-file",
            File("m1.key"),
            "--client-cert-auth",
            "--trusted-ca-file",
            File("ca.crt"),
        ];
        using var server = ServerProcess.Cluster(Checkout.Server, folder.Path, 1, "https", _ =>
            [
                .. flags,
                "--peer-cert-file",
                File("m1.crt"),
                "--peer-key-file",
                File("m1.key"),
                "--peer-client-cert-auth",
                "--peer-trusted-ca-file",
                File("ca.crt"),
            ]
        )[0];
        server.Start();
        await server.UntilReadyAsync();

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
