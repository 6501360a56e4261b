using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// In deploy/, members and applications have the same CA. An application must still not act as a member.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class PeerPortTests
{
    private static readonly string[] _filesOfSettings =
    [
        "systemd/kvstore.env",
        "kubernetes/settings.yaml",
        "compose/compose.yaml",
        "certs/local-cluster.sh",
    ];

    [Fact]
    public async Task ShippedSettings_RefuseAClientsCertificate_AndMembersConnect()
    {
        var names = _filesOfSettings.Select(file =>
            AllowedName().Match(File.ReadAllText(Path.Combine(Checkout.Root, "deploy", file))).Groups[1].Value
        );
        var name = names.Distinct().Should().ContainSingle().Which;

        // Members become ready only when they have reached each other.
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, "--peer-cert-allowed-hostname=" + name);
        var member = cluster.Members[0];
        var peerUrl = $"https://127.0.0.1:{member.PeerPort}";
        (await AskAsync(cluster, "m2", peerUrl)).ExitCode.Should().Be(0);
        (await AskAsync(cluster, "client", cluster.Url(member))).ExitCode.Should().Be(0);

        (await AskAsync(cluster, "client", peerUrl)).ExitCode.Should().NotBe(0);
        await member.UntilLoggedAsync("not valid for any allowed host name");
    }

    /// <summary>Succeeds with any HTTP answer, so only a refused connection fails.</summary>
    private static Task<ProcessResult> AskAsync(ProcessCluster cluster, string certificate, string url)
    {
        var tls = cluster.ClientTls(name: certificate);
        return ChildProcess.RunAsync(
            "curl",
            [
                "-sS",
                "--noproxy",
                "*",
                "--cacert",
                tls.CaFile!,
                "--cert",
                tls.CertificateFile!,
                "--key",
                tls.KeyFile!,
                url,
            ]
        );
    }

    [GeneratedRegex(@"(?:ETCD_PEER_CERT_ALLOWED_HOSTNAME(?:=|: )|--peer-cert-allowed-hostname )([\w.-]+)")]
    private static partial Regex AllowedName();
}
