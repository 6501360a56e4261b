using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class KubernetesReportTests
{
    [Fact]
    public void Costs_AreMedians_OfTheTrialsThatEnded()
    {
        KubernetesTrial[] ours = [Trial(Side.Ours, cores: 1), Trial(Side.Ours, cores: 9), Trial(Side.Ours, cores: 2)];
        KubernetesTrial[] etcd =
        [
            Trial(Side.Etcd, cores: 3),
            Trial(Side.Etcd, cores: 5),
            Failed(Side.Etcd, nodes: 100),
        ];

        var lines = KubernetesReport.Costs([.. ours, .. etcd, Failed(Side.Earlier, nodes: 50)]).Split('\n');

        lines.Should().Contain("| Medians | KvStore, 100 nodes | etcd, 100 nodes | earlier, 50 nodes |");
        lines.Should().Contain("| trials that pass | 3 of 3 | 2 of 3 | 0 of 1 |");
        lines.Should().ContainMatch("| CPU time * | 2.00 (1.00 to 9.00) | 4.00 (3.00 to 5.00) | – |");
    }

    [Theory]
    [InlineData(200, "- KvStore: 100 nodes pass, and 200 fail.")]
    [InlineData(100, "- KvStore: 100 nodes DO NOT COUNT, because 100 failed later.")]
    [InlineData(50, "- KvStore: 100 nodes DO NOT COUNT, because 50 failed later.")]
    public void Size_CountsOnlyBelowEveryFailure_AlsoIfTheDiskStalled(int failedNodes, string line)
    {
        var search = new NodeSearch(first: 100, least: 100, most: 100, steps: 0, factor: 2);
        while (search.Next is not null)
            search.Note(passed: true);
        var stall = new DiskStall(TimeSpan.Zero, TimeSpan.FromSeconds(5), Traffic: default);
        var failed = Failed(Side.Ours, failedNodes) with { Stalls = [stall] };

        KubernetesReport.Size(Side.Ours, search, [failed, Failed(Side.Etcd, nodes: 10)]).Should().Be(line);
    }

    private static KubernetesTrial Trial(Side side, double cores) =>
        new(side, Nodes: 100, Result: null, new TrialCosts(cores, 1, 1, 1, 1, 1), Reasons: []);

    private static KubernetesTrial Failed(Side side, int nodes) =>
        new(side, nodes, Result: null, Costs: null, Reasons: ["broke off"]);
}
