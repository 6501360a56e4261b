using static KvStore.Machines.Tests.ChartCluster;

namespace KvStore.Machines.Tests;

/// <summary>
/// Members lose their volumes on three real nodes, with a writer and authentication. Helm installs the first cluster.
/// The second cluster comes from rendered manifests, and gets the first cluster's Secrets as user-supplied Secrets.
/// </summary>
[Collection(nameof(KubeadmTests))]
public sealed class HelmRepairTests : IAsyncDisposable
{
    /// <summary>The names of the code blocks in docs/operate/kubernetes.md that only this test class runs.</summary>
    internal static readonly string[] OwnBlocks = ["render", "recover"];

    private const string Voters = "kv member list | grep -c ', started, .*, false$'";

    private readonly ChartCluster _cluster = new(nodes: 3);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task LostVolume_IsReplacedWithoutACommand_ButALostMajorityFoundsNothing()
    {
        await _cluster.StartAsync();
        await ShellAsync(
            """
            cat > values.yaml <<'YAML'
            autoRepair: true
            settings: {ETCD_REPLACE_AFTER: 5s}
            auth:
              enabled: true
              users: {shop: {/shop/: readwrite}}
            YAML
            """
        );
        (await _cluster.BlockAsync("install")).Should().Contain("spread.shareNodes=false");
        await RecoverAsync();
        await LoseVolumesAsync();

        await RemoveAllButTheSecretsAsync();
        await RenderAsync();
        await LoseVolumesAsync();
        await LoseANodeAsync();
    }

    private async Task RecoverAsync()
    {
        await ShellAsync("tar -xzf $chart kvstore/members.sh");
        await _cluster.DeleteVolumesAsync("kvstore-{1,2}");
        await UntilLoggedAsync("kvstore-1", "no majority");
        await _cluster.BlockAsync("recover");
        (await ShellAsync($"{Voters}; kv get greeting")).Should().Be("3\ngreeting\nhello");
        var nodes = await ShellAsync("kubectl get pod kvstore-{0,1,2} -o 'jsonpath={.items[*].spec.nodeName}'");
        nodes.Split(' ').Should().BeEquivalentTo("node1", "node2", "node3");
    }

    private async Task LoseVolumesAsync()
    {
        await ShellAsync("rm -f acknowledged; kubectl rollout status statefulset/kvstore --timeout 5m");
        (await ShellAsync("kv auth status")).Should().StartWith("Authentication Status: true");
        await _cluster.StartWriterAsync();
        await _cluster.UntilWrittenAsync();
        await LoseOneVolumeAsync();
        await LoseTheMajorityAsync();
        await LoseTheLastVolumeAsync();
    }

    private async Task LoseOneVolumeAsync()
    {
        const string Id = "kv member list | grep ', kvstore-1, ' | cut -d, -f1";
        var old = await ShellAsync(Id);
        await _cluster.DeleteVolumesAsync("kvstore-1");
        await UntilLoggedAsync("kvstore-1", "replaces its old member");
        await _cluster.UntilAsync($"new=$({Id}) && [ \"$new\" != {old} ] && [ \"$({Voters})\" = 3 ]");
        await ShellAsync("kubectl wait pod/kvstore-1 --for condition=Ready --timeout 5m");
        (await ShellAsync("kv member list | wc -l")).Should().Be("3");

        await _cluster.UntilWrittenAsync();
        await ShellAsync("rm writing");
        var acknowledged = await _cluster.AcknowledgedAsync();
        foreach (var pod in Enumerable.Range(0, 3))
        {
            var keys = await ShellAsync(
                $"kubectl exec kvstore-{pod} -- kvctl --command-timeout 40s get --prefix --keys-only /load/"
            );
            keys.Split('\n').Should().Contain(acknowledged);
        }
    }

    private async Task LoseTheMajorityAsync()
    {
        await _cluster.DeleteVolumesAsync("kvstore-{1,2}");
        await UntilLoggedAsync("kvstore-1", "no majority.*member recover");
        await UntilLoggedAsync("kvstore-2", "no majority.*member recover");
        await ShouldNotServeAsync();
        (await ShellAsync("kv get --consistency s --prefix --keys-only /load/"))
            .Split('\n')
            .Should()
            .Contain(await _cluster.AcknowledgedAsync());
    }

    /// <summary>
    /// Deletes the last volume with data, so that all members are empty, as at the first installation. It also restarts
    /// the other two pods, because a process that has seen a peer with data never bootstraps a cluster, whatever the
    /// chart allows.
    /// </summary>
    private async Task LoseTheLastVolumeAsync()
    {
        await _cluster.DeleteVolumesAsync("kvstore-0");
        await ShellAsync("kubectl delete pod/kvstore-{1,2}");
        foreach (var pod in Enumerable.Range(0, 3))
            await UntilLoggedAsync($"kvstore-{pod}", "start all members with --allow-founding");
        await ShouldNotServeAsync();
    }

    private Task<string> RemoveAllButTheSecretsAsync() =>
        ShellAsync(
            """
            helm uninstall kvstore --wait
            kubectl delete pod,persistentvolumeclaim,configmap -l app.kubernetes.io/name=kvstore --ignore-not-found
            """
        );

    /// <summary>
    /// Applies the output of `helm template` three times. The second apply adds a user, and so creates a new setup Job.
    /// The third apply includes Helm's hooks.
    /// </summary>
    private async Task RenderAsync()
    {
        await ShellAsync(
            """
            cat >> values.yaml <<'YAML'
              passwordSecret: kvstore-passwords
            tls: {source: secret, serverSecret: kvstore-server, clientSecret: kvstore-client}
            YAML
            """
        );
        await _cluster.BlockAsync("render");
        var pods = await ShellAsync(Pods);
        await ShellAsync(
            """
            kubectl patch secret kvstore-passwords --patch 'stringData: {guest: secret}'
            sed -i 's/users: {/&guest: {}, /' values.yaml
            echo 'founded: true' >> values.yaml
            """
        );
        await _cluster.BlockAsync("render");
        await ShellAsync(
            """
            helm template kvstore $chart -n kvstore --values values.yaml | kubectl apply -f -
            kubectl wait job -l app.kubernetes.io/name=kvstore --for condition=Complete --timeout 5m
            """
        );
        (await ShellAsync("kv user list")).Should().Be("guest\nroot\nshop");
        (await ShellAsync(Pods)).Should().Be(pods);
    }

    private async Task LoseANodeAsync()
    {
        await ShellAsync(
            """
            kubectl get pods -l app.kubernetes.io/name=kvstore --field-selector spec.nodeName=node3 -o name > lost
            kubectl delete node node3
            kubectl delete $(cat lost) --force --wait=false --ignore-not-found
            """
        );
        await _cluster.UntilAsync(
            "kubectl get $(cat lost) -o 'jsonpath={.status.conditions[*].message}' | grep 'anti-affinity'"
        );
    }

    /// <summary>Asserts that the members keep running, but that none of them accepts a write.</summary>
    private async Task ShouldNotServeAsync()
    {
        var refusals = await ShellAsync(
            "for n in 0 1 2; do kubectl exec kvstore-$n -- kvctl --command-timeout 3s put second cluster 2> /dev/null || echo refused; done"
        );
        refusals.Should().Be("refused\nrefused\nrefused");
        (
            await ShellAsync(
                "kubectl get pod kvstore-{1,2} -o 'jsonpath={.items[*].status.containerStatuses[0].ready} {.items[*].status.containerStatuses[0].restartCount}'"
            )
        )
            .Should()
            .Be("false false 0 0");
    }

    private Task UntilLoggedAsync(string pod, string pattern) =>
        _cluster.UntilAsync($"kubectl logs {pod} | grep -e '{pattern}'");

    private async Task<string> ShellAsync(string commands) => (await _cluster.ShellAsync(commands)).TrimEnd();
}
