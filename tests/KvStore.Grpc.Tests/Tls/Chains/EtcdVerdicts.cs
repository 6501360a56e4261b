using System.Security.Cryptography;
using System.Text.Json;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Finds out which client certificates a real etcd accepts. One server trusts the CAs of all cases. The client is
/// OpenSSL's, because it presents any certificate.
/// </summary>
internal static class EtcdVerdicts
{
    private const string Rejection = "rejected connection";

    /// <summary>
    /// Returns a line for each case: the verdict, the case's description and, after a "|", Go's reason.
    /// </summary>
    public static async Task<IReadOnlyList<string>> AskAsync(IReadOnlyList<ChainCase> cases)
    {
        using var folder = new TestFolder();
        using var own = new CertificateFolder();
        own.Sign("server", forClient: false);
        await File.WriteAllTextAsync(
            folder.Combine("ca.pem"),
            string.Concat(cases.SelectMany(made => made.Trusted).Select(Pem))
        );
        var port = FreePorts.Take(2);
        using var etcd = ChildProcess.Start(
            Checkout.Etcd,
            [
                "--data-dir",
                folder.Combine("data"),
                "--listen-client-urls",
                $"https://127.0.0.1:{port[0]}",
                "--advertise-client-urls",
                $"https://127.0.0.1:{port[0]}",
                "--listen-peer-urls",
                $"http://127.0.0.1:{port[1]}",
                "--initial-advertise-peer-urls",
                $"http://127.0.0.1:{port[1]}",
                "--initial-cluster",
                $"default=http://127.0.0.1:{port[1]}",
                "--cert-file",
                own.PathOf("server.pem"),
                "--key-file",
                own.PathOf("server.key"),
                "--client-cert-auth",
                "--trusted-ca-file",
                folder.Combine("ca.pem"),
            ]
        );
        SpinWait
            .SpinUntil(
                () =>
                    etcd.HasExited || etcd.Errors.Contains("ready to serve client requests", StringComparison.Ordinal),
                TimeSpan.FromSeconds(60)
            )
            .Should()
            .BeTrue();
        if (etcd.HasExited)
        {
            await etcd.WaitForExitAsync(TimeSpan.FromSeconds(5)); // This collects the rest of etcd's output.
            Assert.Fail(etcd.Errors);
        }

        var lines = new List<string>();
        foreach (var made in cases)
        {
            etcd.HasExited.Should().BeFalse(etcd.Errors);
            lines.Add(await AskAsync(made, etcd, folder, port[0]));
        }

        return lines;
    }

    private static async Task<string> AskAsync(ChainCase made, ChildProcess etcd, TestFolder folder, int port)
    {
        await File.WriteAllTextAsync(folder.Combine("client.pem"), Pem(made.Sent[0]));
        await File.WriteAllTextAsync(folder.Combine("client.key"), made.Key.PrivateKeyPem);
        await File.WriteAllTextAsync(folder.Combine("chain.pem"), string.Concat(made.Sent.Skip(1).Select(Pem)));
        string[] chain = made.Sent.Count > 1 ? ["-cert_chain", folder.Combine("chain.pem")] : [];
        var before = Reasons(etcd).Count;
        // With TLS 1.2, the client learns during the handshake whether its certificate is accepted.
        var result = await ChildProcess.RunAsync(
            "openssl",
            [
                "s_client",
                "-connect",
                $"127.0.0.1:{port}",
                "-tls1_2",
                "-cipher",
                "DEFAULT@SECLEVEL=0",
                "-cert",
                folder.Combine("client.pem"),
                "-key",
                folder.Combine("client.key"),
                .. chain,
            ]
        );
        if (result.ExitCode == 0)
            return $"accepted: {made.Story}";
        SpinWait.SpinUntil(() => Reasons(etcd).Count > before, TimeSpan.FromSeconds(1));
        return $"refused: {made.Story} | {Reasons(etcd).Skip(before).FirstOrDefault("not shown: " + result.Errors.Split('\n')[0])}";
    }

    private static List<string> Reasons(ChildProcess etcd) =>
        [
            .. etcd
                .Errors.Split('\n')
                .Where(line => line.Contains(Rejection, StringComparison.Ordinal))
                .Select(line => JsonElement.Parse(line).GetProperty("error").GetString()!),
        ];

    private static string Pem(byte[] der) => PemEncoding.WriteString("CERTIFICATE", der) + "\n";
}
