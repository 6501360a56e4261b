using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Acceptance: what the script of one member leaves out, against three members over mutual TLS: `--cluster`, several
/// endpoints, members that come and go, leaders that move, the flags of TLS. Left out besides: which member answers
/// where several may.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ClusterComparisonTests
{
    /// <summary>A comparison that lost its lines would be green (C18).</summary>
    private const int StepsMin = 180;

    /// <summary>How kvctl talks to etcd, the script of one member shows.</summary>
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
