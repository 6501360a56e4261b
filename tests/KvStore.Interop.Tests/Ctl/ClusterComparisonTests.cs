using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Compares kvctl with etcdctl on three members over mutual TLS: `--cluster`, several endpoints, membership changes,
/// leader transfers and the TLS flags. If several members may answer, the test ignores which member did.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ClusterComparisonTests
{
    /// <summary>
    /// The fewest command lines that the test must compare. Without this minimum, an empty or truncated script of
    /// commands would pass (C18 in testing/failures.md).
    /// </summary>
    private const int StepsMin = 180;

    /// <summary>
    /// This test does not run kvctl against etcd, because CtlComparisonTests covers that combination on a single
    /// member.
    /// </summary>
    [Fact]
    public async Task ScriptOfACluster_ByBothToolsAgainstBothServers_PrintsTheSame()
    {
        var known = KnownDifference.ReadAll("cluster-differences.txt");
        using var certificates = new TestFolder();
        await TestCertificates.MakeSetAsync(certificates.Path, members: 4);
        await TestCertificates.MakeSetAsync(certificates.Combine("other"), members: 0);
        var ours = await CtlComparison.RunAsync(
            "cluster",
            known,
            (lines, tool, server, folder) => RunAsync(lines, tool, server, folder, certificates.Path),
            isAlsoAtEtcd: false
        );
        ours.Count.Should().BeGreaterThanOrEqualTo(StepsMin, $"{ours.Count} steps");
        known.Where(difference => difference.Uses == 0).Select(difference => difference.Reason).Should().BeEmpty();
        CtlComparison.Hold(
            ours,
            "witnessed-cluster-commands.txt",
            $"{nameof(ClusterComparisonTests)}.{nameof(ScriptOfACluster_ByBothToolsAgainstBothServers_PrintsTheSame)}"
        );
    }

    private static async Task<IReadOnlyList<ScriptStep>> RunAsync(
        IReadOnlyList<ScriptLine> script,
        ScriptTool tool,
        string program,
        string folder,
        string certificates
    )
    {
        foreach (var name in new[] { "ca.crt", "client.crt", "client.key" })
        {
            File.Copy(Path.Combine(certificates, name), Path.Combine(folder, name));
            File.Copy(Path.Combine(certificates, "other", name), Path.Combine(folder, "other-" + name));
        }

        using var cluster = new ScriptCluster(certificates);
        await cluster.StartAsync(program);
        return await new ScriptRun(tool, cluster.Names["e1"], folder, cluster).RunAsync(script);
    }
}
