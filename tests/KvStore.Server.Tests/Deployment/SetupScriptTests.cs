using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests setup.sh, the script that the Helm chart's Jobs run.</summary>
[Trait("Tier", "e2e")]
public sealed class SetupScriptTests
{
    [Fact]
    public async Task BeforeUpgrade_CountsNoReadReplica_AgainstTheSize()
    {
        using var folder = new TestFolder();
        using var voter = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        voter.Start();
        await voter.UntilReadyAsync();
        var replicaUrl = FormattableString.Invariant($"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        string[] add = ["member", "add", "replica", "--peer-urls", replicaUrl, "--read-replica"];
        var added = await Kvctl.Plain.RunAsync([.. CtlWords.At(voter.Endpoint), .. add]);
        added.ExitCode.Should().Be(0, added.Errors);

        var fitting = await BeforeUpgradeAsync(voter, size: "1");
        fitting.ExitCode.Should().Be(0, fitting.Errors);
        var larger = await BeforeUpgradeAsync(voter, size: "2");
        larger.Errors.Should().Contain("the cluster has 1 members, but size is 2");
    }

    private static Task<ProcessResult> BeforeUpgradeAsync(ServerProcess member, string size) =>
        ChildProcess.RunAsync(
            "sh",
            [Path.Combine(Checkout.Root, "deploy/helm/kvstore/files/setup.sh"), "before-upgrade", size],
            environment: new Dictionary<string, string>
            {
                ["PATH"] = $"{Path.GetDirectoryName(Checkout.Ctl)}:{Environment.GetEnvironmentVariable("PATH")}",
                ["KVCTL_ENDPOINTS"] = member.Endpoint,
                // Without a certificate, setup.sh skips its check of the server's settings.
                ["KVCTL_CERT"] = "",
                ["TLS_SOURCE"] = "",
            }
        );
}
