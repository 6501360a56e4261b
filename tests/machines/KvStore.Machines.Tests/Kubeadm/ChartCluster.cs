using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// A Kubernetes cluster whose nodes can run ordinary pods. The command blocks of docs/operate/kubernetes.md run in a
/// shell on the first node, which has Helm.
/// </summary>
/// <remarks>
/// The volumes are folders that all nodes share, so they follow their pods as a cloud's do. There is no kube-proxy, so
/// clients connect to the pods' names and not to the Service's address.
/// </remarks>
internal sealed partial class ChartCluster(int nodes) : IAsyncDisposable
{
    public const string Deployed =
        """REVISION=$(helm history kvstore -o json | jq '.[] | select(.status == "deployed").revision')""";
    public const string Pods = "kubectl get pod kvstore-{0,1,2} -o 'jsonpath={.items[*].metadata.uid}'";

    /// <summary>
    /// `kv` runs kvctl in the first pod. `outside` runs it on the node, with the certificate that `fetch` has taken
    /// from a Secret.
    /// </summary>
    private const string Functions = """
        chart=kvstore-$VERSION.tgz
        kv() { kubectl exec kvstore-0 -- kvctl --command-timeout 40s "$@"; }
        secret() { kubectl get secret "$1" -o json | jq -r --arg key "$2" '.data[$key] | @base64d'; }
        password() { secret kvstore-passwords "$1"; }
        fetch() { mkdir -p $1; for file in ca.crt tls.crt tls.key; do secret kvstore-$1 $file > $1/$file; done; }
        outside() {
          KVCTL_ENDPOINTS=$(echo https://kvstore-{0,1,2}.kvstore-peers.kvstore.svc.cluster.local:2379 | tr ' ' ,) \
            KVCTL_CACERT=$1/ca.crt KVCTL_CERT=$1/tls.crt KVCTL_KEY=$1/tls.key kvctl "${@:2}"
        }
        shop() { outside user-shop "$@"; }
        upgrade() { helm upgrade kvstore $chart --values values.yaml "$@"; }

        """;

    private readonly TestFolder _volumes = new();

    public static Dictionary<string, string> Blocks { get; } = ShellText.BlocksOf("docs/operate/kubernetes.md");

    public IReadOnlyList<Node> Nodes { get; } =
    [.. Enumerable.Range(1, nodes).Select(static number => new Node(number))];

    public Node First => Nodes[0];

    public HashSet<string> BlocksRun { get; } = [];

    /// <summary>
    /// Starts Kubernetes. With <paramref name="isIpv6"/>, pods, Services and the control plane have only IPv6
    /// addresses.
    /// </summary>
    public async Task StartAsync(bool isIpv6 = false)
    {
        string[] forwarding = isIpv6
            ? ["--sysctl=net.ipv6.conf.all.forwarding=1", "--sysctl=net.ipv6.conf.default.accept_dad=0"]
            : ["--sysctl=net.ipv4.ip_forward=1"];
        foreach (var node in Nodes)
        {
            await node.StartAsync(
                hub: First.Container,
                [
                    .. forwarding,
                    $"--volume={_volumes.Path}:/var/volumes",
                    Program(Checkout.Helm!),
                    Program(".cache/coredns/bin/coredns"),
                    Program("tests/machines/kubeadm/pods.sh"),
                ]
            );
            await node.ShellAsync("ctr -n k8s.io images import kvstore-$VERSION.oci.tar");
            if (isIpv6)
                await node.ShellAsync(
                    "ip address add fd00::${HOSTNAME#node}/64 dev eth0; ip -6 route add default dev eth0"
                );
        }

        await First.RunBlockAsync("install");
        await First.RunBlockAsync(
            "stacked",
            isIpv6 ? """ENDPOINT='"[fd00::1]:6443"'""" : $"ENDPOINT={First.Address}:6443"
        );
        // Turn off leader election, because controllers that lose their lease on a busy machine would restart.
        await First.ShellAsync(
            """printf '%s: {extraArgs: [{name: leader-elect, value: "false"}]}\n' controllerManager scheduler >> kubeadm.yaml"""
        );
        if (isIpv6)
            await First.ShellAsync("""echo 'networking: {serviceSubnet: "fd00:96::/112"}' >> kubeadm.yaml""");
        var join = JoinCommand().Matches(await First.InitAsync(isIpv6 ? "fd00::1" : null))[^1].Value;
        await Task.WhenAll(
            Nodes.Skip(1).Select(node => node.ShellAsync($"{join} --ignore-preflight-errors {Node.IgnoredChecks}"))
        );
        foreach (var node in Nodes.Reverse())
            await node.ShellAsync($"pods.sh {(isIpv6 ? 6 : 4)}");
        await ShellAsync(
            "kubectl create namespace kvstore; kubectl label namespace kvstore pod-security.kubernetes.io/enforce=restricted"
        );
    }

    /// <summary>Puts the chart of a commit into deploy/helm/kvstore on the first node.</summary>
    public async Task UnpackEarlierChartAsync(string commit)
    {
        using var folder = new TestFolder();
        var archive = folder.Combine("earlier.tar");
        await Host.RunAsync("git", ["-C", Checkout.Root, "archive", "--output", archive, commit, "deploy"]);
        await Podman.CommandAsync("cp", archive, $"{First.Container}:/root/");
        await ShellAsync("rm -rf deploy; tar -xf earlier.tar");
    }

    /// <summary>
    /// Deletes pods with their volumes. The volume claims are deleted first, so that a recreated pod cannot get its old
    /// volume.
    /// </summary>
    public Task DeleteVolumesAsync(string pods) =>
        ShellAsync($"kubectl delete persistentvolumeclaim/data-{pods} --wait=false; kubectl delete pod/{pods}");

    /// <summary>Writes keys below /load/, and notes those that were acknowledged.</summary>
    public Task StartWriterAsync() =>
        ShellAsync(
            """
            fetch client
            export KVCTL_DIAL_TIMEOUT=2s KVCTL_COMMAND_TIMEOUT=2s
            n=0; touch acknowledged writing
            while [ -e writing ]; do ! outside client put /load/$((++n)) "" || echo /load/$n >> acknowledged; sleep 0.5; done &> /dev/null < /dev/null &
            """
        );

    public Task UntilWrittenAsync() => First.UntilAsync("now=$(wc -l < acknowledged); [ $now -gt ${before:=$now} ]");

    public async Task<string[]> AcknowledgedAsync() => Lines(await ShellAsync("cat acknowledged"));

    public async Task<string[]> StoredAsync() =>
        Lines(await ShellAsync("outside client get --prefix --keys-only /load/"));

    public async Task RefusedAsync(string commands, string reason)
    {
        var result = await First.AttemptAsync(Functions + commands);
        (result.Output + result.Errors).Should().Contain(reason, commands);
        result.ExitCode.Should().NotBe(0);
    }

    public Task<string> BlockAsync(string name, string variables = "")
    {
        BlocksRun.Add(name);
        return ShellAsync($"{variables}\n{Blocks[name]}");
    }

    public Task<string> ShellAsync(string commands) => First.ShellAsync(Functions + commands);

    /// <summary>Repeats a condition that may use the shell's functions until it holds.</summary>
    public Task UntilAsync(string condition) => First.UntilAsync(condition, Functions);

    public async ValueTask DisposeAsync()
    {
        var state = await First.AttemptAsync(
            "kubectl get pods -A -o wide; tail -n 5 /var/log/coredns.log /var/log/pods/kvstore_*/*/*.log | cut -c1-400"
        );
        TestContext.Current.TestOutputHelper?.WriteLine(state.Output);
        await Task.WhenAll(Nodes.Select(static node => node.DisposeAsync().AsTask()));
        _volumes.Dispose();
    }

    private static string[] Lines(string text) => text.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string Program(string path) =>
        $"--volume={Path.Combine(Checkout.Root, path)}:/usr/local/bin/{Path.GetFileName(path)}:ro";

    /// <summary>
    /// Matches the join commands that <c>kubeadm init</c> prints. The last of them is for worker nodes.
    /// </summary>
    [GeneratedRegex(@"kubeadm join (.*\\\n)*.*")]
    private static partial Regex JoinCommand();
}
