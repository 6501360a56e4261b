using static KvStore.Machines.Tests.ChartCluster;

namespace KvStore.Machines.Tests;

/// <summary>
/// Tests on which real nodes the chart places the members. The present chart is installed and upgraded by a tenant with
/// the role "edit" in the namespace "default", who may list neither nodes nor RoleBindings.
/// </summary>
[Collection(nameof(KubeadmTests))]
public sealed class HelmPlacementTests
{
    private const string Apply = "upgrade --install --kube-as-user tenant --wait --timeout 8m";
    private const string Members = "-l app.kubernetes.io/name=kvstore";

    [Fact]
    public async Task OneNode_RunsAllMembers_OfANewReleaseAndOfUpgradedOnes()
    {
        await using var cluster = new ChartCluster(nodes: 1);
        await StartAsync(cluster);
        await cluster.ShellAsync($"{Apply}; kv put greeting hello");
        (await NodesAsync(cluster)).Should().Equal("node1", "node1", "node1");
        await UpgradeWithoutAChangeAsync(cluster);

        await UpgradeFromAsync(cluster, "f0d1b258", "--set spread.shareNodes=true", antiAffinity: "preferred");
        await UpgradeFromAsync(cluster, "b39408a8", "", antiAffinity: "preferred");
    }

    [Fact]
    public async Task ThreeNodes_RunOneMemberEach_UntilANodeIsDeleted()
    {
        await using var cluster = new ChartCluster(nodes: 3);
        await StartAsync(cluster);
        foreach (var commit in new[] { "f0d1b258", "b39408a8" })
        {
            await UpgradeFromAsync(cluster, commit, "", antiAffinity: "required");
            (await NodesAsync(cluster)).Should().BeEquivalentTo("node1", "node2", "node3");
        }

        await RemoveAsync(cluster);
        await cluster.ShellAsync($"{Apply}; kv put greeting hello");
        (await NodesAsync(cluster)).Should().BeEquivalentTo("node1", "node2", "node3");

        await cluster.ShellAsync("kubectl drain node3 --delete-emptydir-data --timeout 5m");
        await UntilAMemberWaitsAsync(cluster);

        // A new pod is scheduled at once. The pending pod might wait five minutes for its next attempt.
        await cluster.ShellAsync(
            $"kubectl delete node node3; kubectl delete pod {Members} --field-selector spec.nodeName="
        );
        await AllShouldServeAsync(cluster);
        (await NodesAsync(cluster)).Distinct().Should().BeEquivalentTo("node1", "node2");

        await InstallBesideATaintedControlPlaneAsync(cluster);
    }

    private static async Task StartAsync(ChartCluster cluster)
    {
        await cluster.StartAsync();
        await cluster.ShellAsync(
            "touch values.yaml; kubectl create rolebinding tenant --clusterrole edit --user tenant"
        );
        await cluster.UntilAsync("kubectl auth can-i create statefulsets --as tenant");
        await cluster.RefusedAsync("kubectl get nodes --as tenant", "Forbidden");
        await cluster.RefusedAsync("kubectl get rolebindings --as tenant", "Forbidden");
    }

    /// <summary>An upgrade keeps the rule and restarts no member, also if it makes the StatefulSet again.</summary>
    private static async Task UpgradeWithoutAChangeAsync(ChartCluster cluster)
    {
        var pods = await cluster.ShellAsync(Pods);
        await cluster.ShellAsync(Apply);
        await cluster.ShellAsync($"kubectl delete statefulset kvstore --cascade=orphan; {Apply}");
        await AllShouldServeAsync(cluster);
        (await cluster.ShellAsync(Pods)).Should().Be(pods);
    }

    /// <summary>Installs the chart of a commit, and upgrades it with a setting that restarts all members.</summary>
    private static async Task UpgradeFromAsync(ChartCluster cluster, string commit, string options, string antiAffinity)
    {
        const string Rule = "kubectl get pod kvstore-0 -o json | jq -j '.spec.affinity.podAntiAffinity | keys[]'";
        var expectedRule = antiAffinity + "DuringSchedulingIgnoredDuringExecution";
        await RemoveAsync(cluster);
        await cluster.UnpackEarlierChartAsync(commit);
        // The chart of b39408a8 counts the nodes only while the namespace has no tenant.
        await cluster.ShellAsync(
            $"""
            kubectl delete rolebinding tenant
            helm install kvstore deploy/helm/kvstore --set image.tag=$VERSION {options} --wait --timeout 8m
            kubectl create rolebinding tenant --clusterrole edit --user tenant
            kv put greeting hello
            """
        );
        (await WordsAsync(cluster, Rule)).Should().Equal(expectedRule);
        var earlierPods = await WordsAsync(cluster, Pods);

        await cluster.ShellAsync($"{Apply} --set settings.ETCD_AUTO_COMPACTION_RETENTION=2h");

        await AllShouldServeAsync(cluster);
        (await WordsAsync(cluster, Pods)).Should().NotContain(earlierPods);
        (await WordsAsync(cluster, Rule)).Should().Equal(expectedRule);
    }

    /// <summary>With one worker, the defaults leave members pending, and the manual's remedy works.</summary>
    private static async Task InstallBesideATaintedControlPlaneAsync(ChartCluster cluster)
    {
        await RemoveAsync(cluster);
        await cluster.ShellAsync("kubectl taint node node1 node-role.kubernetes.io/control-plane:NoSchedule");
        await cluster.ShellAsync("upgrade --install --kube-as-user tenant --no-hooks");
        await UntilAMemberWaitsAsync(cluster);

        await cluster.ShellAsync(
            $"helm uninstall kvstore; {Apply} --set spread.shareNodes=true; kv put greeting hello"
        );
        await AllShouldServeAsync(cluster);
        (await NodesAsync(cluster)).Should().Equal("node2", "node2", "node2");
    }

    private static async Task RemoveAsync(ChartCluster cluster)
    {
        await cluster.BlockAsync("remove");
        await cluster.UntilAsync($"""[ -z "$(kubectl get pods {Members} -o name 2>&1)" ]""");
    }

    private static Task UntilAMemberWaitsAsync(ChartCluster cluster) =>
        cluster.UntilAsync($"kubectl get pods {Members} -o json | grep 'match pod topology spread constraints'");

    private static async Task AllShouldServeAsync(ChartCluster cluster)
    {
        await cluster.ShellAsync("kubectl rollout status statefulset/kvstore --timeout 5m");
        foreach (var pod in Enumerable.Range(0, 3))
            await cluster.UntilAsync($"kubectl exec kvstore-{pod} -- kvctl get greeting | grep -x hello");
    }

    private static Task<string[]> NodesAsync(ChartCluster cluster) =>
        WordsAsync(cluster, "kubectl get pod kvstore-{0,1,2} -o 'jsonpath={.items[*].spec.nodeName}'");

    private static async Task<string[]> WordsAsync(ChartCluster cluster, string command) =>
        (await cluster.ShellAsync(command)).TrimEnd().Split(' ');
}
