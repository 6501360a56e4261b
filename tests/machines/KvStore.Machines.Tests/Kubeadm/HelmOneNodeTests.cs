using static KvStore.Machines.Tests.ChartCluster;

namespace KvStore.Machines.Tests;

/// <summary>
/// Tests the Helm chart on a real single-node Kubernetes cluster. The tests repair each fault with the command that the
/// log or error message advises.
/// </summary>
[Collection(nameof(KubeadmTests))]
public sealed class HelmOneNodeTests : IAsyncDisposable
{
    /// <summary>The names of the code blocks in docs/operate/kubernetes.md that only this test class runs.</summary>
    internal static readonly string[] OwnBlocks = ["backup"];

    private const string InstallEarlier = "helm install kvstore deploy/helm/kvstore --set image.tag=$VERSION";
    private const string UntilReady = "kubectl rollout status statefulset/kvstore --timeout 5m";

    private readonly ChartCluster _cluster = new(nodes: 1);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Defaults_GiveACluster_AndTheAdviceOfFencedPodsLosesNoWrite()
    {
        await StartAsync();
        await ShellAsync("kubectl delete namespace kvstore");
        (await _cluster.BlockAsync("install")).Should().Contain("Members share a node if");
        await ShellAsync("kubectl label namespace kvstore pod-security.kubernetes.io/enforce=restricted");
        await _cluster.RefusedAsync(Blocks["recover"], "the cluster serves");
        await LoseTwoVolumesAsync();
        await LoseOneVolumeBesideAnOlderCopyAsync();

        await _cluster.DeleteVolumesAsync("kvstore-1");
        await FollowAdviceAsync("kvstore-1", "its data is gone", "rejoin kvstore-1");
        await AllShouldHaveAsync("newest");

        await _cluster.DeleteVolumesAsync("kvstore-1");
        await _cluster.UntilAsync("kubectl logs kvstore-1 | grep 'stays fenced'");
        await ShellAsync("bash kvstore/members.sh restore backup.db");
        await AllShouldHaveAsync("hello");
    }

    [Fact]
    public async Task Upgrades_EndAnInstallationThatWaitsForNodes_AndMendAMemberThatIsDown()
    {
        await StartAsync();
        await _cluster.UnpackEarlierChartAsync("f0d1b258");
        await ShellAsync("upgrade --install --set spread.shareNodes=false --no-hooks");
        await _cluster.UntilAsync("kubectl get pods | grep Running");
        await ShellAsync($"upgrade --set spread.shareNodes=true; {UntilReady}; kv put greeting hello");

        await ShellAsync("helm uninstall kvstore --wait");
        await UntilStoppedAsync();
        await ShellAsync($"{InstallEarlier},spread.shareNodes=true --wait; echo 'size: 3' > values.yaml");
        await _cluster.BlockAsync("upgrade");
        await _cluster.BlockAsync("rollback", "REVISION=1");
        await MendByAnUpgradeAsync();
        await AllShouldHaveAsync("hello");
    }

    private async Task StartAsync()
    {
        await _cluster.StartAsync();
        await ShellAsync(
            "touch values.yaml; tar -xzf $chart kvstore/members.sh; kubectl config set-context --current --namespace kvstore"
        );
    }

    /// <summary>
    /// Deletes two of the three volumes, and recovers the cluster. Only kvstore-2 keeps its data, and the pod template
    /// does not list that pod among the initial members.
    /// </summary>
    private async Task LoseTwoVolumesAsync()
    {
        await AllShouldHaveAsync("hello");
        await _cluster.DeleteVolumesAsync("kvstore-{0,1}");
        await _cluster.BlockAsync("backup");
        await ShellAsync("kvctl snapshot status backup.db --verify");
        await FollowAdviceAsync("kvstore-0", "its data is gone", "recover");
        await AllShouldHaveAsync("hello");
    }

    private async Task LoseOneVolumeBesideAnOlderCopyAsync()
    {
        await OnFirstVolumeAsync("cp -a data older");
        await ShellAsync($"{UntilReady}; kv put greeting newest");
        await AllShouldHaveAsync("newest");
        // Restart kvstore-0, because members exchange their log positions when they connect. Its peers can then detect
        // an older copy of its data.
        await ShellAsync("kubectl delete pod/kvstore-0");
        await AllShouldHaveAsync("newest");
        await OnFirstVolumeAsync("rm -r data; mv older data");
        await _cluster.UntilAsync("kubectl logs kvstore-0 | grep 'is an older copy'");
        await _cluster.DeleteVolumesAsync("kvstore-2");

        var output = await FollowAdviceAsync("kvstore-0", "is an older copy", "recover");
        output.Should().ContainAll("continuing with the data of kvstore-1", "kvstore-0 keeps its old data");
        await AllShouldHaveAsync("newest");
    }

    /// <summary>
    /// Breaks the image name of pod kvstore-0, and repairs the pod by a Helm upgrade. An earlier rollback has left
    /// rollingUpdate.partition in the StatefulSet, which must be removed first.
    /// </summary>
    private async Task MendByAnUpgradeAsync()
    {
        const string Manually = "upgrade --set manualRestarts=true --wait";
        var sound = (await ShellAsync(Pods)).Split(' ')[1..];
        await ShellAsync("kubectl set image pod/kvstore-0 kvstore=INVALID");
        await _cluster.UntilAsync("kubectl get pod kvstore-0 | grep InvalidImageName");
        await _cluster.RefusedAsync("upgrade", "add the value manualRestarts: true");
        await FollowRefusalAsync(Manually, "kubectl -n kvstore patch");
        await ShellAsync($"{Manually} --force-conflicts; kubectl delete pod/kvstore-0");
        await AllShouldHaveAsync("hello");
        (await ShellAsync(Pods)).Split(' ').Should().EndWith(sound);
        await _cluster.BlockAsync("upgrade");
        (await ShellAsync(Pods)).Split(' ').Should().NotContain(sound);
    }

    private async Task<string> FollowAdviceAsync(string pod, string reason, string command)
    {
        // The line about the last run may quote the refusal first, but has no advice.
        await _cluster.UntilAsync($"kubectl logs {pod} | grep '{reason}.*stays fenced.*\"advice\"' > refusal");
        var advice = await ShellAsync("jq -r .advice refusal");
        var line = advice.Split('`').First(part => part.EndsWith($"members.sh {command}", StringComparison.Ordinal));
        return await ShellAsync($"{line} 2>&1");
    }

    /// <summary>
    /// Runs Helm commands that must fail, and then runs the command that their error message advises. That command
    /// begins with <paramref name="remedy"/>.
    /// </summary>
    private async Task FollowRefusalAsync(string commands, string remedy) =>
        await ShellAsync(await ShellAsync($"! {commands} 2> refusal; grep -o '{remedy}.*' refusal"));

    /// <summary>Runs commands in the first member's volume, while all members are stopped.</summary>
    private async Task OnFirstVolumeAsync(string commands)
    {
        await ShellAsync("kubectl scale statefulset kvstore --replicas 0");
        await UntilStoppedAsync();
        await ShellAsync(
            $$"""
            volume=$(kubectl get persistentvolumeclaim data-kvstore-0 -o 'jsonpath={.spec.volumeName}')
            (cd /var/volumes/${volume#volume-}; {{commands}})
            kubectl scale statefulset kvstore --replicas 3
            """
        );
    }

    private Task UntilStoppedAsync() =>
        _cluster.UntilAsync("""[ -z "$(kubectl get pods -l app.kubernetes.io/name=kvstore -o name 2>&1)" ]""");

    private async Task AllShouldHaveAsync(string greeting)
    {
        foreach (var pod in Enumerable.Range(0, 3))
        {
            await _cluster.UntilAsync($"kubectl exec kvstore-{pod} -- kvctl get greeting --print-value-only > value");
            (await ShellAsync("cat value")).Should().Be(greeting);
        }
    }

    private async Task<string> ShellAsync(string commands) => (await _cluster.ShellAsync(commands)).TrimEnd();
}
