using KvStore.Testing;
using YamlDotNet.RepresentationModel;
using static KvStore.Server.Tests.HelmChart;

namespace KvStore.Server.Tests;

/// <summary>Tests how the objects that already exist in a cluster affect the chart's installation or upgrade.</summary>
[Trait("Tier", "e2e")]
public sealed class HelmReleaseTests
{
    private const string Required = "requiredDuringSchedulingIgnoredDuringExecution";
    private const string Globals = "global.storageClass=fast,global.imageRegistry=registry.example";

    /// <summary>The ConfigMap that records the cluster's members, as earlier charts wrote it.</summary>
    private const string Record = """
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kvstore-members"},
         "data": {"ETCD_INITIAL_CLUSTER_STATE": "existing", "FURTHER_MEMBERS": ",kvstore-1=a,kvstore-2=b"}}
        """;

    private const string Claim = """
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-kvstore-0"}, "spec": {"storageClassName": "standard"}}
        """;

    [Fact]
    public async Task FirstInstallation_MayFound_UntilTheLastHookHasRecordedIt()
    {
        var (objects, _) = await InstallAsync($"--set={NoKeys},autoRepair=true");
        Flags(objects["StatefulSet/kvstore"])
            .Should()
            .Contain("ETCD_INITIAL_CLUSTER_STATE", "auto")
            .And.NotContainKey("ETCD_ALLOW_FOUNDING");
        Fields(objects["ConfigMap/kvstore-settings"]["data"]).Should().Contain("ETCD_ALLOW_FOUNDING", "true");
        Fields(objects["ConfigMap/kvstore-members"]["data"]).Should().Contain("ETCD_ALLOW_FOUNDING", "false");
        objects
            .Keys.Where(static key => key.StartsWith("Job/", StringComparison.Ordinal))
            .Should()
            .BeEquivalentTo("Job/kvstore-before-upgrade", "Job/kvstore-before-rollback", "Job/kvstore-start");
    }

    [Theory]
    [InlineData("", null)]
    [InlineData(",autoRepair=true", "auto")]
    public async Task Upgrade_RepairsOnlyIfAsked_AndNeverFounds(string values, string? state)
    {
        var (objects, _) = await InstallAsync($"--set={NoKeys}{values}", Record, Set());
        Flags(objects["StatefulSet/kvstore"]).GetValueOrDefault("ETCD_INITIAL_CLUSTER_STATE").Should().Be(state);
        objects.Values.Should().AllSatisfy(static made => made.ToString().Should().NotContain("ETCD_ALLOW_FOUNDING"));
    }

    [Fact]
    public async Task GlobalValues_InANewRelease_AreUsedByAllPods()
    {
        const string Secrets =
            "image.pullSecrets={own},global.imagePullSecrets[0]=plain,global.imagePullSecrets[1].name=named";
        var (objects, notes) = await InstallAsync($"--set={NoKeys},{Globals},{Secrets}");
        ClassOf(objects).Should().Be("fast");
        foreach (var pod in new[] { PodOf(objects["StatefulSet/kvstore"]), PodOf(objects["Job/kvstore-start"]) })
        {
            pod["containers"][0]["image"].ToString().Should().Be("registry.example/kvstore:latest");
            ((YamlSequenceNode)pod["imagePullSecrets"])
                .Select(static secret => secret["name"].ToString())
                .Should()
                .Equal("own", "plain", "named");
        }

        notes.Should().NotContain("ignored");
    }

    [Fact]
    public async Task GlobalValues_ThatAReleaseWasInstalledWith_StayInUse()
    {
        var (objects, notes) = await InstallAsync(
            $"--set={NoKeys},{Globals}",
            Record,
            Set("registry.example/kvstore", "fast")
        );
        (ClassOf(objects), ImageOf(objects)).Should().Be(("fast", "registry.example/kvstore:latest"));
        notes.Should().NotContain("ignored");
    }

    [Fact]
    public Task GlobalValues_ThatAnEarlierChartIgnored_ChangeNothing_AndAreNamed() =>
        ShouldIgnoreGlobalsAsync("", null, "localhost/kvstore:latest", Record, Set());

    [Fact]
    public Task GlobalValues_WhileTheStatefulSetIsMadeAgain_ChangeNothing_AndAreNamed() =>
        ShouldIgnoreGlobalsAsync("", null, "localhost/kvstore:latest", Record, Claim, Pod(0, "a"));

    [Fact]
    public Task GlobalValues_BesideTheChartsOwn_AreNamed() =>
        ShouldIgnoreGlobalsAsync(
            ",storage.className=own,image.repository=own.example/store",
            "own",
            "own.example/store:latest"
        );

    /// <summary>
    /// <paramref name="nodes"/> has one letter for each running member, which names its Kubernetes node. In "abb", two
    /// of three members share a node.
    /// </summary>
    [Theory]
    [InlineData(",spread.shareNodes=false", "", "", false)]
    [InlineData(",spread.shareNodes=false", "abc", "spread", false)]
    [InlineData(",spread.shareNodes=true", "ab", "spread", true)]
    [InlineData(",spread.shareNodes=true", "", "", true)]
    [InlineData("", "abc", "", false)]
    [InlineData("", "aaa", "", true)]
    [InlineData("", "abb", "", true)]
    [InlineData(",spread.shareNodes=false", "abb", "", false)]
    [InlineData("", "ab", "own", false)]
    public async Task Members_WaitForAFreeNode_UnlessTheReleaseSharesNodes(
        string values,
        string nodes,
        string annotation,
        bool shares
    )
    {
        string[] existing = nodes is ""
            ? []
            : [Record, Set(nodes: annotation), .. nodes.Select(static (node, number) => Pod(number, $"{node}"))];
        var (objects, notes) = await InstallAsync($"--set={NoKeys}{values}", existing);
        var pod = PodOf(objects["StatefulSet/kvstore"]);
        Fields(pod["affinity"]["podAntiAffinity"])
            .Keys.Should()
            .Equal((shares ? "preferred" : "required") + "DuringSchedulingIgnoredDuringExecution");
        pod["topologySpreadConstraints"]
            [0]["whenUnsatisfiable"]
            .ToString()
            .Should()
            .Be(shares ? "ScheduleAnyway" : "DoNotSchedule");
        Fields(objects["StatefulSet/kvstore"]["metadata"]["annotations"])
            .ContainsKey("kvstore/nodes")
            .Should()
            .Be(!shares);
        notes.Contains("may share a node", StringComparison.Ordinal).Should().Be(shares);
    }

    [Fact]
    public async Task NewRelease_SpreadsAsThePlainManifests_AndRecommendsOwnNodes()
    {
        var plain = await File.ReadAllTextAsync(Path.Combine(Checkout.Root, "deploy/kubernetes/statefulset.yaml"));
        var plainSpread = PodOf(Documents(plain).Single())["topologySpreadConstraints"].ToString();

        var (objects, notes) = await InstallAsync($"--set={NoKeys}");

        var pod = Fields(PodOf(objects["StatefulSet/kvstore"]));
        pod.Should().Contain("topologySpreadConstraints", plainSpread).And.NotContainKey("affinity");
        RecordedRule(objects).Should().Be("spread");
        PodLabels(objects).Should().Contain("kvstore/nodes", "spread");
        notes.Should().ContainAll("For production", "spread.shareNodes=false");
    }

    [Fact]
    public async Task RenderedChart_GivesEachMemberItsOwnNode()
    {
        var objects = await RenderAsync("kvstore", $"--set={NoKeys}");
        Fields(PodOf(objects["StatefulSet/kvstore"])["affinity"]["podAntiAffinity"]).Keys.Should().Equal(Required);
    }

    [Theory]
    [InlineData("aaa")]
    [InlineData("abc")]
    public async Task Upgrade_OfAReleaseThatSpreads_KeepsThatRule(string nodes)
    {
        var pods = nodes.Select(static (node, number) => Pod(number, $"{node}"));
        var (objects, _) = await InstallAsync($"--set={NoKeys}", [Record, Set(nodes: "spread"), .. pods]);
        RecordedRule(objects).Should().Be("spread");
    }

    /// <summary>Pods outlive their StatefulSet while it is made again, and briefly after an uninstallation.</summary>
    [Theory]
    [InlineData("abc", "", "own")]
    [InlineData("aaa", "", null)]
    [InlineData("abc", """, "labels": {"kvstore/nodes": "spread"}""", "spread")]
    [InlineData("aaa", """, "labels": {"kvstore/nodes": "spread"}""", "spread")]
    [InlineData("a", """, "deletionTimestamp": "2026-01-01T00:00:00Z" """, "spread")]
    public async Task PodsWithoutAStatefulSet_KeepTheirRule_UnlessTheyAreEnding(
        string nodes,
        string metadata,
        string? rule
    )
    {
        var pods = nodes.Select((node, number) => Pod(number, $"{node}", metadata));
        var (objects, _) = await InstallAsync($"--set={NoKeys}", [Record, Claim, .. pods]);
        RecordedRule(objects).Should().Be(rule);
    }

    [Fact]
    public async Task RuleThatKeepsMembersApart_AdmitsThePodsOfAnUpgradeToSharedNodes()
    {
        var (apart, _) = await InstallAsync($"--set={NoKeys},spread.shareNodes=false");
        var (sharing, _) = await InstallAsync($"--set={NoKeys},spread.shareNodes=true");
        var rules = PodOf(apart["StatefulSet/kvstore"])["affinity"]["podAntiAffinity"][Required];
        var exemption = Fields(rules[0]["labelSelector"]["matchExpressions"][0]);
        exemption["operator"].Should().Be("DoesNotExist");
        PodLabels(sharing).Should().ContainKey(exemption["key"]);
        PodLabels(apart).Should().NotContainKey(exemption["key"]);
    }

    [Fact]
    public async Task OwnAffinity_IsKept_BesideTheRuleThatKeepsMembersApart()
    {
        var (objects, _) = await InstallAsync(
            $"--set={NoKeys},spread.shareNodes=false,affinity.podAntiAffinity.{Required}[0].topologyKey=rack"
        );
        ((YamlSequenceNode)PodOf(objects["StatefulSet/kvstore"])["affinity"]["podAntiAffinity"][Required])
            .Select(static rule => rule["topologyKey"].ToString())
            .Should()
            .Equal("rack", "kubernetes.io/hostname");
    }

    private static async Task ShouldIgnoreGlobalsAsync(
        string values,
        string? storageClass,
        string image,
        params string[] existing
    )
    {
        var (objects, notes) = await InstallAsync($"--set={NoKeys},{Globals}{values}", existing);
        (ClassOf(objects), ImageOf(objects)).Should().Be((storageClass, image));
        notes.Should().ContainAll("global.storageClass is ignored", "global.imageRegistry is ignored");
    }

    private static string? RecordedRule(Dictionary<string, YamlMappingNode> objects) =>
        Fields(objects["StatefulSet/kvstore"]["metadata"]["annotations"]).GetValueOrDefault("kvstore/nodes");

    private static Dictionary<string, string> PodLabels(Dictionary<string, YamlMappingNode> objects) =>
        Fields(objects["StatefulSet/kvstore"]["spec"]["template"]["metadata"]["labels"]);

    private static string? ClassOf(Dictionary<string, YamlMappingNode> objects) =>
        Fields(objects["StatefulSet/kvstore"]["spec"]["volumeClaimTemplates"][0]["spec"])
            .GetValueOrDefault("storageClassName");

    private static string ImageOf(Dictionary<string, YamlMappingNode> objects) =>
        PodOf(objects["StatefulSet/kvstore"])["containers"][0]["image"].ToString();

    private static string Set(string repository = "localhost/kvstore", string storageClass = "", string nodes = "") =>
        $$"""
            {"apiVersion": "apps/v1", "kind": "StatefulSet",
             "metadata": {"name": "kvstore",
               "annotations": {"kvstore/storage": "20Gi of the class {{(
                storageClass is "" ? "(default)" : storageClass
            )}}", "kvstore/nodes": "{{nodes}}"} },
             "spec": {"template": {"spec": {"containers": [{"image": "{{repository}}:1"}]} },
               "volumeClaimTemplates": [{"spec": { {{(
                storageClass is "" ? "" : $"\"storageClassName\": \"{storageClass}\""
            )}} } }]} }
            """;

    private static string Pod(int number, string node, string furtherMetadata = "") =>
        $$"""
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "kvstore-{{number}}"{{furtherMetadata}} },
             "spec": {"nodeName": "{{node}}", "containers": [{"image": "localhost/kvstore:1"}]} }
            """;
}
