using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// Runs the blocks of docs/reference/manifests.md in the life of one cluster. Only <c>kubectl exec</c> goes to podman
/// instead of the API server.
/// </summary>
/// <remarks>
/// A real kubelet, cluster DNS, a first start that fails, and the commands that give the nodes the image are not
/// tested.
/// </remarks>
public sealed class KubernetesTests : IAsyncLifetime
{
    private const string Script = "deploy/kubernetes/members.sh";

    private readonly Dictionary<string, string> _blocks = ShellText.BlocksOf("docs/reference/manifests.md");
    private readonly HashSet<string> _blocksRun = [];
    private readonly TestFolder _folder = new();
    private readonly ControlPlane _control = new();
    private readonly SimulatedNode _node;

    public KubernetesTests() => _node = new SimulatedNode(_control);

    public async ValueTask InitializeAsync()
    {
        await Release.LoadImageAsync();
        await _control.StartAsync();
        await _node.StartAsync();
        await Host.RunAsync("cp", "-r", Path.Combine(Checkout.Root, "deploy"), _folder.Path);
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _control.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task EveryBlock_WorksOnOneNode()
    {
        await BlockAsync("start");
        await ShouldServeAsync(members: 3, "hello");
        (await ShellAsync("kubectl get configmap kvstore-members -o 'jsonpath={.data.ETCD_INITIAL_CLUSTER_STATE}'"))
            .Should()
            .Be("existing\n");
        (await ShellAsync("kubectl label namespace kvstore pod-security.kubernetes.io/enforce=restricted 2>&1"))
            .Should()
            .NotContain("Warning");
        await RefusedAsync("rejoin kvstore-1", "is healthy");
        await RefusedAsync("rejoin kvstore-3", "is not a member");
        await RefusedAsync("scale 2", "3 to 9");
        await ShellAsync("kubectl scale statefulset kvstore --replicas 4");
        await RefusedAsync("scale 5", "scaled by hand");
        await ShellAsync("kubectl scale statefulset kvstore --replicas 3");

        await ShellAsync("kubectl delete persistentvolumeclaim/data-kvstore-1 pod/kvstore-1");
        await ShellAsync(
            ShellText.Until(
                $"podman logs {_node.Name}-kvstore-1 2>&1 | grep 'has already been bootstrapped: its data is gone'"
            )
        );
        await KillAsync("rejoin kvstore-1", before: "member add");
        await BlockAsync("rejoin");
        await ShouldServeAsync(members: 3, "hello");

        await KillAsync("scale 5", before: "--replicas 4");
        await BlockAsync("scale", "COUNT=5");
        await BlockAsync("upgrade", "VERSION=" + Release.Version);
        (await ShellAsync("kubectl get pods -o 'jsonpath={.items[*].spec.containers[0].image}'"))
            .Trim()
            .Split(' ')
            .Should()
            .Equal(Enumerable.Repeat(Release.Image, 5));
        await ShouldServeAsync(members: 5, "hello");
        await KillAsync("scale 3", before: "data-kvstore-4");
        await BlockAsync("scale", "COUNT=3");

        await BlockAsync("backup");
        await ShellAsync("kubectl exec kvstore-0 -- kvctl put greeting later; head -c 9000 backup.db > cut.db");
        await RefusedAsync("restore cut.db", "the data is unchanged");
        await ShouldServeAsync(members: 3, "later");
        await ShellAsync(
            "kubectl delete persistentvolumeclaim/data-kvstore-{0,1} pod/kvstore-{0,1}; "
                + ShellText.Until("kubectl get pod kvstore-{0,1}")
                + "; kubectl wait persistentvolumeclaim/data-kvstore-0 --for 'jsonpath={.status.phase}=Bound' --timeout 5m"
        );
        await RefusedAsync("rejoin kvstore-1", "restore a snapshot");
        (await AttemptAsync(_blocks["backup"]))
            .ExitCode.Should()
            .NotBe(0, "a backup without a majority must not replace the good one");
        await KillAsync("recover", before: "restore-0 -- sh -ec");
        await KillAsync("recover", before: "member add kvstore-1");
        await RefusedAsync("rejoin kvstore-1", "a recovery is unfinished");
        await BlockAsync("recover");
        await ShouldServeAsync(members: 3, "later");
        // Kill the restore script when it has restored only the first of the three volumes.
        await KillAsync("restore backup.db", before: "restore-1 -- kvctl snapshot restore");
        await BlockAsync("restore");
        await ShouldServeAsync(members: 3, "hello");

        // With all volumes lost, the pods must wait for a restore instead of starting an empty cluster.
        await ShellAsync("kubectl delete persistentvolumeclaim/data-kvstore-{0,1,2} pod/kvstore-{0,1,2}");
        for (var n = 0; n < 3; n++)
            await ShellAsync(
                ShellText.Until($"podman logs {_node.Name}-kvstore-{n} 2>&1 | grep 'cannot fetch cluster info'")
            );
        await RefusedAsync("record", "no member is healthy");
        await BlockAsync("restore");
        await ShouldServeAsync(members: 3, "hello");

        await BlockAsync("remove");
        (await ShellAsync("kubectl get pods,persistentvolumeclaims,configmaps -o name")).Should().BeEmpty();
        _blocksRun.Should().BeEquivalentTo(_blocks.Keys);
    }

    private async Task ShouldServeAsync(int members, string greeting)
    {
        await ShellAsync("kubectl rollout status statefulset/kvstore");
        for (var n = 0; n < members; n++)
            (await ShellAsync($"kubectl exec kvstore-{n} -- kvctl get greeting --command-timeout 1m"))
                .Should()
                .Be($"greeting\n{greeting}\n");
        (await ShellAsync("kubectl exec kvstore-0 -- kvctl member list"))
            .Trim()
            .Split('\n')
            .Should()
            .HaveCount(members)
            .And.AllSatisfy(line => line.Should().Match("*, started, *, false"));
    }

    private async Task RefusedAsync(string arguments, string reason)
    {
        var result = await AttemptAsync($"{Script} {arguments}");
        result.Errors.Should().Contain(reason);
        result.ExitCode.Should().NotBe(0);
    }

    /// <summary>
    /// Runs members.sh, and kills it just before its first kubectl call that contains the text <c>before</c>.
    /// </summary>
    private async Task KillAsync(string arguments, string before)
    {
        var result = await AttemptAsync($"KILL_BEFORE='{before}' {Script} {arguments}");
        result.ExitCode.Should().Be(128 + ChildProcess.SignalKill, result.ToString());
    }

    private Task<string> BlockAsync(string name, string variables = "")
    {
        _blocksRun.Add(name);
        return ShellAsync($"{variables}\n{_blocks[name]}");
    }

    private async Task<string> ShellAsync(string commands) => (await AttemptAsync(commands)).OutputOfSuccess(commands);

    private Task<ProcessResult> AttemptAsync(string commands) =>
        _node.WorkDuringAsync(
            Host.AttemptAsync(
                "bash",
                "-euo",
                "pipefail",
                "-c",
                $$"""
                cd '{{_folder.Path}}'
                kubectl() {
                  if [[ -v KILL_BEFORE && "$*" = *"${KILL_BEFORE-}"* ]]; then kill -KILL $$; exit 1
                  elif [ "$1" != exec ]; then '{{ControlPlane.Kubectl}}' --kubeconfig '{{_control.Configuration}}' --cache-dir cache "$@"
                  elif [ "$2" = -i ]; then podman --runtime=runc exec -i "{{_node.Name}}-$3" "${@:5}"
                  else podman --runtime=runc exec "{{_node.Name}}-$2" "${@:4}"
                  fi
                }
                export -f kubectl
                {{commands}}
                """
            )
        );
}
