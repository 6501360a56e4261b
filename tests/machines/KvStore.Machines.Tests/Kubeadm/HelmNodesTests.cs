using static KvStore.Machines.Tests.ChartCluster;

namespace KvStore.Machines.Tests;

/// <summary>
/// Tests the chart on three real nodes while a client writes. The test first installs the chart of release c0d77520
/// with the current image.
/// </summary>
[Collection(nameof(KubeadmTests))]
public sealed class HelmNodesTests : IAsyncDisposable
{
    /// <summary>The names of the code blocks in docs/operate/kubernetes.md that only this test class runs.</summary>
    internal static readonly string[] OwnBlocks = ["backup-values", "restore"];

    private const string Policy =
        "kubectl get statefulset kvstore -o 'jsonpath={.spec.template.spec.topologySpreadConstraints[*].nodeTaintsPolicy}'";
    private const string NodeOf = """node_of() { kubectl get pod kvstore-$1 -o 'jsonpath={.spec.nodeName}'; }""" + "\n";

    private readonly ChartCluster _cluster = new(nodes: 3);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Drains_AndFailedUpgrades_KeepTheMajority_AndABackupOfTheCronJobComesBack()
    {
        await _cluster.StartAsync();
        await InstallEarlierChartAsync();
        await _cluster.StartWriterAsync();
        await ShellAsync(
            """kubectl get statefulset kvstore --watch -o 'jsonpath={.status.readyReplicas}{"\n"}' > ready 2> /dev/null < /dev/null &"""
        );

        (await DrainAsync("Running")).Should().HaveCount(2, "the earlier chart lets the evicted member join another");
        await UpgradeAsync();
        (await DrainAsync("Pending")).Should().HaveCount(3);
        await RollBackAsync();
        await RollBackAFinishedUpgradeAsync();
        await ResizeAsync();

        (await ShellAsync("sort -u ready")).Should().Be("2\n3");
        var acknowledged = await _cluster.AcknowledgedAsync();
        (await _cluster.StoredAsync()).Should().Contain(acknowledged);
        await RejoinAsDoctorAdvisesAsync();
        await RestoreAsync(acknowledged);
        await RollBackWithoutTheScriptAsync();
        _cluster.BlocksRun.Should().Contain("restore");
    }

    /// <summary>
    /// Installs an earlier release's chart, which ignores Helm's `global` values. Those values name a storage class and
    /// a registry that do not exist, so the test fails if an upgrade starts to use them.
    /// </summary>
    private async Task InstallEarlierChartAsync()
    {
        await _cluster.UnpackEarlierChartAsync("c0d77520");
        await ShellAsync(
            $"""
            cat > values.yaml <<'YAML'
            {Blocks["values"]}global:
              storageClass: fast
              imageRegistry: registry.example
            YAML
            tar -xzf $chart kvstore/members.sh
            kubectl config set-context --current --namespace kvstore
            helm install kvstore deploy/helm/kvstore --values values.yaml --set image.tag=$VERSION,spread.shareNodes=true --wait --timeout 8m
            """
        );
    }

    /// <summary>Drains a node and brings it back. Returns the nodes on which the members then run.</summary>
    private async Task<string[]> DrainAsync(string phaseMeanwhile)
    {
        await ShellAsync(
            """
            pod=$(kubectl get pods -l app.kubernetes.io/name=kvstore --field-selector spec.nodeName=node3 -o name); echo $pod > evicted
            kubectl drain node3 --delete-emptydir-data --timeout 5m
            """
        );
        await _cluster.First.UntilAsync(
            phaseMeanwhile == "Pending"
                ? "kubectl get $(cat evicted) -o yaml | grep Unschedulable"
                : "kubectl get $(cat evicted) | grep 1/1"
        );
        (await ShellAsync("kubectl get $(cat evicted) -o 'jsonpath={.status.phase}'")).Should().Be(phaseMeanwhile);
        await _cluster.UntilWrittenAsync();
        await ShellAsync("kubectl uncordon node3; kubectl rollout status statefulset/kvstore");
        return
        [
            .. (await ShellAsync("kubectl get pod kvstore-{0,1,2} -o 'jsonpath={.items[*].spec.nodeName}'"))
                .Split(' ')
                .Distinct(),
        ];
    }

    /// <summary>
    /// Upgrades the chart with the earlier values, and then with new values. The user and group IDs are as OpenShift
    /// would set them.
    /// </summary>
    private async Task UpgradeAsync()
    {
        (await _cluster.BlockAsync("upgrade"))
            .Should()
            .ContainAll("global.storageClass is ignored", "global.imageRegistry is ignored", "may share a node");
        (await ShellAsync(Policy)).Should().Be("Honor", "members shared a node before the upgrade");
        await ShellAsync(
            $$"""
            kubectl create -f - <<'YAML'
            apiVersion: v1
            kind: PersistentVolumeClaim
            metadata: {name: backups}
            spec:
              accessModes: [ReadWriteOnce]
              resources:
                requests: {storage: 1Gi}
            YAML
            cat >> values.yaml <<'YAML'
            {{Blocks["backup-values"].Replace("0 * * * *", "* * * * *").Replace("168", "2")}}randomUser: true
            podSecurityContext: {runAsUser: 1000650000, fsGroup: 1000650000}
            networkPolicy: {enabled: true}
            commonLabels: {team: shop}
            tls: {clientInMembers: false}
            YAML
            """
        );
        await _cluster.BlockAsync("upgrade");
        (await ShellAsync(Policy)).Should().Be("Ignore");
        (await ShellAsync("kubectl exec kvstore-0 -- cat /proc/1/status")).Should().Contain("Uid:\t1000650000");
    }

    /// <summary>
    /// Starts a rolling upgrade that gets stuck, because only the node of kvstore-2 has the new image. That pod is
    /// upgraded, and kvstore-1 then stays down.
    /// </summary>
    private async Task FailAnUpgradeAsync()
    {
        // A restore can move the pods, so another node may still have the image from an earlier upgrade.
        foreach (var node in _cluster.Nodes)
            await node.ShellAsync("ctr -n k8s.io images remove localhost/kvstore:rare");

        var last = await ShellAsync(NodeOf + "node_of 2");
        await _cluster
            .Nodes.Single(node => node.Name == last)
            .ShellAsync("ctr -n k8s.io images tag --force localhost/kvstore:$VERSION localhost/kvstore:rare");
        await ShellAsync(
            $"{Deployed}; echo $REVISION > good; upgrade --no-hooks --set image.tag=rare,image.pullPolicy=Never"
        );
        await _cluster.First.UntilAsync("kubectl get pod kvstore-1 | grep ErrImageNeverPull");
    }

    private async Task RollBackAsync()
    {
        await FailAnUpgradeAsync();
        await _cluster.RefusedAsync("helm rollback kvstore $(cat good)", "members.sh rollback");
        await _cluster.BlockAsync("rollback", "REVISION=$(cat good)");
        await ShouldRunTheReleaseAsync();
    }

    /// <summary>Rolls back a finished upgrade, after one member can no longer start with the new image.</summary>
    private async Task RollBackAFinishedUpgradeAsync()
    {
        await Task.WhenAll(
            _cluster.Nodes.Select(static node =>
                node.ShellAsync("ctr -n k8s.io images tag localhost/kvstore:$VERSION localhost/kvstore:brief")
            )
        );
        await ShellAsync(
            $"{Deployed}; echo $REVISION > good; upgrade --no-hooks --set image.tag=brief,image.pullPolicy=Never; kubectl rollout status statefulset/kvstore"
        );
        await Task.WhenAll(
            _cluster.Nodes.Select(static node => node.ShellAsync("ctr -n k8s.io images remove localhost/kvstore:brief"))
        );
        await ShellAsync("kubectl delete pod kvstore-0");
        await _cluster.First.UntilAsync("kubectl get pod kvstore-0 | grep ErrImageNeverPull");
        await _cluster.BlockAsync("rollback", "REVISION=$(cat good)");
        await ShouldRunTheReleaseAsync();
    }

    /// <summary>
    /// Shows why a stuck upgrade needs the manual's rollback script. After a plain `helm rollback`, Kubernetes stops a
    /// healthy member while another member is down. With the feature gate MaxUnavailableStatefulSet, it replaces no pod
    /// at all.
    /// </summary>
    private async Task RollBackWithoutTheScriptAsync()
    {
        const string RollBack = """
            helm rollback kvstore $(cat good) --no-hooks
            kubectl wait statefulset/kvstore --timeout 3m --for "jsonpath={.status.observedGeneration}=$(kubectl get statefulset kvstore -o 'jsonpath={.metadata.generation}')"
            """;
        await FailAnUpgradeAsync();
        var before = (await ShellAsync(Pods)).Split(' ');
        await ShellAsync(RollBack);
        await _cluster.First.UntilAsync(
            $"kubectl get pod kvstore-2 -o yaml | grep -e deletionTimestamp -e \"image: localhost/kvstore:$VERSION\""
        );
        (await ShellAsync("kubectl get pod kvstore-1 -o 'jsonpath={.metadata.uid}'")).Should().Be(before[1]);
        await ShouldRunTheReleaseAsync();

        await ShellAsync(
            "sed -i '/--leader-elect/a\\    - --feature-gates=MaxUnavailableStatefulSet=true' $K/manifests/kube-controller-manager.yaml"
        );
        await _cluster.First.UntilAsync("pgrep -f '^kube-controller-manager.*MaxUnavailable'");
        await FailAnUpgradeAsync();
        var stuck = await ShellAsync(Pods);
        await ShellAsync(RollBack);
        (
            await ShellAsync(
                $"kubectl get pod kvstore-{{0,1,2}} -o 'jsonpath={{.items[*].metadata.deletionTimestamp}}'; {Pods}"
            )
        )
            .Should()
            .Be(stuck);
        await _cluster.BlockAsync("rollback", "REVISION=$(cat good)");
        await ShouldRunTheReleaseAsync();
    }

    private async Task ShouldRunTheReleaseAsync()
    {
        await ShellAsync("kubectl rollout status statefulset/kvstore");
        (await ShellAsync("kubectl get pod kvstore-{0,1,2} -o 'jsonpath={.items[*].spec.containers[0].image}'"))
            .Split(' ')
            .Should()
            .AllBe(Release.Image);
        await _cluster.UntilWrittenAsync();
    }

    private async Task ResizeAsync()
    {
        await ShellAsync(
            """kubectl patch pod kvstore-2 --subresource resize --patch 'spec: {containers: [{name: kvstore, resources: {limits: {memory: 1Gi}}}]}'"""
        );
        await _cluster.First.UntilAsync(
            """
            curl -fsS http://kvstore-2.kvstore-peers.kvstore.svc.cluster.local:2381/metrics | awk '/^kvstore_memory_budget_bytes/ { print $2 / 2^20 }' | grep -x 1024
            """.Trim()
        );
        await ShellAsync("kubectl rollout status statefulset/kvstore");
    }

    /// <summary>
    /// Runs the command that doctor advises for a lost member. The command must work from any namespace.
    /// </summary>
    private async Task RejoinAsDoctorAdvisesAsync()
    {
        const string Advice =
            """outside client doctor -w json | jq -r '.findings[] | select(.name == "MemberDown").advice' | grep -o '`KVSTORE[^`]*`' | tr -d '`' """;
        await ShellAsync("kubectl delete pod/kvstore-1 persistentvolumeclaim/data-kvstore-1");
        await ShellAsync(
            $"""
            until advice=$(set +o pipefail; {Advice}); [ -n "$advice" ]; do [ $SECONDS -lt 300 ]; sleep 1; done
            kubectl config set-context --current --namespace default
            eval "$advice"
            kubectl config set-context --current --namespace kvstore
            """
        );
        await _cluster.First.UntilAsync("[ $(kubectl get pods -l app.kubernetes.io/name=kvstore | grep -c 1/1) = 3 ]");
        (await ShellAsync("outside client doctor -w json || :"))
            .Should()
            .Contain("\"findings\"")
            .And.NotContain("MemberDown");
    }

    private async Task RestoreAsync(string[] acknowledged)
    {
        const string Files = "/var/volumes/*/kvstore/*.db";
        // Wait for two more backups, because only the second is sure to have started after the acknowledged writes.
        await ShellAsync("touch now");
        await _cluster.First.UntilAsync($"[ $(find {Files} -newer now | wc -l) = 2 ] && [ $(ls {Files} | wc -l) = 2 ]");
        await ShellAsync("""kubectl patch cronjob kvstore-backup --patch 'spec: {suspend: true}'""");
        await _cluster.First.UntilAsync(
            """[ -z "$(kubectl get cronjob kvstore-backup -o 'jsonpath={.status.active}')" ]"""
        );
        await ShellAsync("outside client del --prefix /load/");
        await _cluster.RefusedAsync(
            "BACKUP=other.db bash kvstore/members.sh fetch backup.db",
            "there is no backup 'other.db'"
        );
        await _cluster.BlockAsync("restore");
        (await _cluster.StoredAsync()).Should().Contain(acknowledged);
        await _cluster.UntilWrittenAsync();
    }

    private async Task<string> ShellAsync(string commands) => (await _cluster.ShellAsync(commands)).TrimEnd();
}
