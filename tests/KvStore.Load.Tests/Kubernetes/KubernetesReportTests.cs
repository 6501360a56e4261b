using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class KubernetesReportTests
{
    [Fact]
    public void Costs_AreMedians_OfTheTrialsThatEnded()
    {
        KubernetesTrial[] ours = [Trial(cores: 1), Trial(cores: 9), Trial(cores: 2)];
        KubernetesTrial[] etcd =
        [
            Trial(cores: 3),
            Trial(cores: 5),
            Trial(cores: 0) with
            {
                Costs = null,
                Reasons = ["broke off"],
            },
        ];

        var lines = KubernetesReport.Costs(ours, etcd).Split('\n');

        lines.Should().Contain("| trials that pass | 3 of 3 | 2 of 3 |  |");
        lines.Should().Contain("| processor time of all members, in cores | 2.00 | 4.00 | 0.50 |");
    }

    [Fact]
    public void Costs_OfAnEtcdWithoutRangeStream_HaveNoRatio()
    {
        var lines = KubernetesReport.Costs([Trial(cores: 1)], etcd: []).Split('\n');

        lines.Should().Contain("| trials that pass | 1 of 1 | lacks the call |  |");
        lines.Should().Contain("| processor time of all members, in cores | 1.00 | – | – |");
    }

    private static KubernetesTrial Trial(double cores) =>
        new(Side.Ours, Nodes: 100, Listing.Stream, Result: null, new TrialCosts(cores, 1, 1, 1, 1), Reasons: []);
}
