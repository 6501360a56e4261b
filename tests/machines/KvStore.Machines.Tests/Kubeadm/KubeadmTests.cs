using System.Globalization;

namespace KvStore.Machines.Tests;

/// <summary>
/// Runs the command blocks of docs/operate/kubeadm.md on real nodes. Kubernetes control planes are costly to start and
/// time out on a busy machine. So each test reuses one control plane for several procedures, and no other test runs
/// meanwhile.
/// </summary>
/// <remarks>
/// The nodes are containers without systemd, pod network, load balancer or registry, so some preflight checks are
/// skipped. The upgrades stay at one version of Kubernetes. The takeover of an external etcd is not tested.
/// </remarks>
[CollectionDefinition(nameof(KubeadmTests), DisableParallelization = true)]
[Collection(nameof(KubeadmTests))]
public sealed class KubeadmTests(Releases releases, ITestOutputHelper output)
{
    /// <summary>
    /// The upgrade skips some preflight checks: without a pod network, no node is ready, and neither jobs nor CoreDNS
    /// run.
    /// </summary>
    private const string Upgrade =
        "kubeadm upgrade apply $(kubeadm version -o short) --yes --ignore-preflight-errors "
        + "CreateJob,ControlPlaneNodesReady,CoreDNSUnsupportedPlugins,CoreDNSMigration,"
        + Node.IgnoredChecks;

    [Fact]
    public async Task Stacked_InitAndTwoJoins_ThenRestoreAndReset()
    {
        await using var cluster = new StackedCluster();
        await cluster.StartAsync();
        (await cluster.ProgramsAsync()).Should().AllBe("kvstore");
        (await VotersAsync(cluster.First)).Should().Be("node1 node2 node3");

        await RestoreAsync(cluster);

        await cluster.Nodes[2].ShellAsync("kubeadm reset --force");
        (await VotersAsync(cluster.First)).Should().Be("node1 node2");
        await CreateAsync(cluster.First, "with-two");
    }

    [Fact]
    public async Task External_OnTheClusterOfTheOperatorsGuide_StoresThere()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await room.ShellAsync(Node.Block("external-certificate"));
        await using var node = new Node(11);
        await node.StartAsync(hub: room.Administrator.Name);
        await node.ShellAsync("mkdir -p $K/pki/etcd");
        foreach (var file in new[] { "ca.crt", "kube-apiserver.crt", "kube-apiserver.key" })
            await Podman.CommandAsync(
                "cp",
                $"{room.Administrator.Name}:/root/cluster/{file}",
                $"{node.Container}:/etc/kubernetes/pki/etcd/"
            );

        await node.RunBlockAsync("external", $"ENDPOINT={node.Address}:6443");
        await node.InitAsync();
        (await node.ShellAsync("cat /var/log/pods/kube-system_kube-apiserver-*/*/*.log"))
            .Should()
            .NotContain("etcdserver: permission denied");

        await room.ShellAsync("systemctl stop kvstore", on: 1);
        var version = await CreateAsync(node, "outside");
        (await room.ShellAsync("kvctl get /registry/configmaps/default/outside -w fields"))
            .Should()
            .Contain($"\"CreateRevision\" : {version}\n");
    }

    [Fact]
    public async Task Etcd_TakenOverWhileAControllerWrites_ThenUpgradesAndTheWayBack()
    {
        await using var cluster = new StackedCluster();
        await cluster.StartAsync(
            "REPOSITORY=localhost/k8s TAG=$(/opt/etcd/etcd --version | sed -n 's/^etcd Version: //p')-0"
        );
        (await cluster.ProgramsAsync()).Should().AllBe("etcd");

        await TakeOverAsync(cluster);
        await UpgradeAsync(cluster);
        await GoBackAsync(cluster);
    }

    private async Task TakeOverAsync(StackedCluster cluster)
    {
        var writer = new ObjectWriter(cluster.First);
        await writer.StartAsync();
        var before = await StoredObject.ReadAsync(cluster.First);
        var members = await cluster.First.ShellAsync("kvctl member list");
        await cluster.First.RunBlockAsync("backup");
        var order = (await cluster.RunBlockAsync("check"))[0]
            .Split('\n')
            .Last(line => line.StartsWith("first:", StringComparison.Ordinal));
        var first = cluster.Nodes.Single(node => order == $"first: {node.Name}");

        await first.RunBlockAsync("replace");
        (await ProbesAsync(first)).Should().Be("livenessProbe 200\nreadinessProbe 503\nstartupProbe 200\n");
        await writer.UntilMoreAsync();
        await first.RunBlockAsync("undo");
        await first.UntilReadyAsync();
        (await first.ProgramAsync()).Should().Be("etcd");

        await first.RunBlockAsync("replace");
        await Task.WhenAll(cluster.Nodes.Except([first]).Select(node => node.RunBlockAsync("replace")));
        await cluster.StartPodsAsync();
        await Task.WhenAll(cluster.Nodes.Select(node => node.UntilAsync(Node.Block("finish").Trim())));
        await writer.StopAsync();

        output.WriteLine($"writes paused for {await writer.PauseAsync()} s");
        (await cluster.ProgramsAsync()).Should().AllBe("kvstore");
        (await cluster.First.ShellAsync("kvctl member list; kvctl alarm list")).Should().Be(members);
        var written = await writer.AcknowledgedAsync();
        written.Select(stored => stored.Created).Should().BeInAscendingOrder().And.OnlyHaveUniqueItems();
        foreach (var node in cluster.Nodes)
            (await StoredObject.ReadAsync(node)).Should().Contain(before).And.Contain(written);
    }

    private static async Task UpgradeAsync(StackedCluster cluster)
    {
        // kubeadm's configuration still names etcd's image. `kubeadm upgrade` leaves KvStore in place only because the
        // version in the running image's tag makes it skip the etcd upgrade.
        (await cluster.First.AttemptBlockAsync("pinned")).ExitCode.Should().Be(1);
        (await cluster.First.ShellAsync(Upgrade + " 2>&1")).Should().Contain("Skipping etcd upgrade");
        (await cluster.First.ProgramAsync()).Should().Be("kvstore");

        // Simulate a newer release by giving the current image another tag.
        const string newer = "TAG=$TAG.1";
        var before = await StoredObject.ReadAsync(cluster.First);
        await cluster.RunBlockAsync("install", newer);
        await cluster.First.RunBlockAsync("pin", newer);
        (await cluster.First.RunBlockAsync("pinned")).Should().EndWith($"-kvstore.{Release.Version}.1\n");
        // Upgrade only two nodes, because the third would take the same steps as the second.
        foreach (var node in cluster.Nodes.Take(2))
        {
            var log = await node.ShellAsync(
                node == cluster.First ? Upgrade : "kubeadm upgrade node --ignore-preflight-errors " + Node.IgnoredChecks
            );
            log.Should()
                .Contain("Renewing etcd-peer certificate")
                .And.Contain("Component \"etcd\" upgraded successfully");
            (await node.ShellAsync("grep image: $K/manifests/etcd.yaml"))
                .Should()
                .EndWith($"-kvstore.{Release.Version}.1\n");
            await node.UntilReadyAsync();
        }

        (await cluster.ProgramsAsync()).Should().AllBe("kvstore");
        (await StoredObject.ReadAsync(cluster.First)).Should().Contain(before);
    }

    private static async Task GoBackAsync(StackedCluster cluster)
    {
        var last = await CreateAsync(cluster.First, "last-in-kvstore");
        var before = await StoredObject.ReadAsync(cluster.First);

        await cluster.RunBlockAsync("stop");
        await cluster.First.RunBlockAsync("backup");
        await cluster.ShareAsync("backup.db");
        var bump = (await cluster.First.ShellAsync("kvctl snapshot bump backup.db")).Trim();
        var variables = $"CLUSTER={cluster.Members} BUMP={bump} TOOL=/opt/etcd/etcdutl";
        await SpoilRestoreOfEtcdAsync(cluster.First, variables);
        await cluster.RunBlockAsync("restore-etcd", variables);
        await cluster.RunBlockAsync("back");
        await cluster.StartPodsAsync();
        (await cluster.First.AttemptBlockAsync("restore-etcd", variables))
            .Output.Should()
            .EndWith("/done\n", "a repeat must not stop the member");
        await cluster.First.RunBlockAsync("pin", "REPOSITORY=null TAG=null");

        (await cluster.ProgramsAsync()).Should().AllBe("etcd");
        (await VotersAsync(cluster.First)).Should().Be("node1 node2 node3");
        (await StoredObject.ReadAsync(cluster.First)).Should().Contain(before);
        (await CreateAsync(cluster.First, "first-in-etcd")).Should().BeGreaterThan(last);
        (await cluster.First.ShellAsync("kubectl -n kube-system get configmap kubeadm-config -o yaml"))
            .Should()
            .Contain("dataDir")
            .And.NotContain("imageTag");
    }

    private static async Task RestoreAsync(StackedCluster cluster)
    {
        await CreateAsync(cluster.First, "saved");
        var saved = await StoredObject.ReadAsync(cluster.First);
        await cluster.First.RunBlockAsync("backup");
        var last = await CreateAsync(cluster.First, "not-saved");

        await cluster.RunBlockAsync("stop");
        await cluster.First.RunBlockAsync("restore-file", $"CLUSTER={cluster.Members}");
        await cluster.ShareAsync("cluster.restore");
        await SpoilRestoreAsync(cluster.First);
        await cluster.RunBlockAsync("restore");
        await cluster.StartPodsAsync();
        (await cluster.First.RunBlockAsync("restore"))
            .Should()
            .Contain("unchanged: ", "a repeat must not stop the member");

        (await VotersAsync(cluster.First)).Should().Be("node1 node2 node3");
        foreach (var node in cluster.Nodes)
            (await StoredObject.ReadAsync(node))
                .Should()
                .Contain(saved)
                .And.NotContain(stored => stored.Key.EndsWith("/not-saved", StringComparison.Ordinal));
        (await CreateAsync(cluster.First, "restored")).Should().BeGreaterThan(last + 1_000_000_000);
    }

    /// <summary>A damaged file must be refused before the member is stopped.</summary>
    private static async Task SpoilRestoreAsync(Node node)
    {
        await node.ShellAsync("mv cluster.restore whole.restore; head -c 5000 whole.restore > cluster.restore");
        (await node.AttemptBlockAsync("restore", "")).ExitCode.Should().NotBe(0);
        await node.ShellAsync("kvctl get health; mv whole.restore cluster.restore");
    }

    /// <summary>
    /// Makes a restore fail twice: with a damaged backup, and by a kill while neither the old nor the new data is in
    /// place.
    /// </summary>
    private static async Task SpoilRestoreOfEtcdAsync(Node node, string variables)
    {
        await node.ShellAsync("mv backup.db whole.db; head -c 5000 whole.db > backup.db");
        (await node.AttemptBlockAsync("restore-etcd", variables)).ExitCode.Should().NotBe(0);
        await node.ShellAsync("kvctl get health; mv whole.db backup.db");

        const string Killing = """mv() { [ $1 != $DATA/restored/member ] || kill -KILL $$; command mv "$@"; }""";
        (await node.AttemptBlockAsync("restore-etcd", $"{variables}\n{Killing}")).ExitCode.Should().NotBe(0);
        await node.ShellAsync("[ ! -e $DATA/member ]; ls -d $DATA/{before-*,restored}/member");
    }

    /// <summary>
    /// Creates a ConfigMap, and returns its resource version. It retries the request while the members elect a leader.
    /// </summary>
    private static async Task<long> CreateAsync(Node node, string name)
    {
        await node.UntilAsync($"kubectl create configmap {name} || kubectl get configmap {name}");
        return long.Parse(
            await node.ShellAsync($"kubectl get configmap {name} -o jsonpath={{.metadata.resourceVersion}}"),
            CultureInfo.InvariantCulture
        );
    }

    private static async Task<string> VotersAsync(Node node) =>
        (await node.ShellAsync("kvctl member list | grep ', started, .*, false$' | cut -d, -f3 | sort | xargs")).Trim();

    /// <summary>Returns the HTTP status of each probe in the member's manifest.</summary>
    private static Task<string> ProbesAsync(Node node) =>
        node.ShellAsync(
            """
            for probe in livenessProbe readinessProbe startupProbe; do
              path=$(kubectl patch --local -f $K/manifests/etcd.yaml -p {} -o "jsonpath={.spec.containers[0].$probe.httpGet.path}")
              curl -s -o /dev/null -w "$probe %{http_code}\n" "$(flag listen-metrics-urls)$path"
            done
            """
        );
}
