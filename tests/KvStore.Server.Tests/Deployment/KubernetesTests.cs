using System.Globalization;
using KvStore.Testing;
using YamlDotNet.RepresentationModel;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that the server accepts the variables of the Kubernetes manifests, and answers the paths of their probes.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class KubernetesTests(SharedHttpMember shared)
{
    private static readonly string _folder = Path.Combine(Checkout.Root, "deploy/kubernetes");

    [Fact]
    public void Manifests_AreThoseOfTheKustomization()
    {
        var listed = ((YamlSequenceNode)Documents("kustomization.yaml").Single()["resources"])
            .Select(node => node.ToString())
            .Order(StringComparer.Ordinal);
        var there = Directory
            .EnumerateFiles(_folder, "*.yaml")
            .Select(file => Path.GetFileName(file))
            .Where(name => name != "kustomization.yaml");
        listed.Should().Equal(there.Order(StringComparer.Ordinal));
        Assert.All(listed.SelectMany(Documents), document =>
            (document["apiVersion"].ToString() + document["kind"] + document["metadata"]["name"]).Should().NotBeNull()
        );
    }

    [Fact]
    public void SelectorsAndPorts_AreThoseOfThePods()
    {
        var pod = StatefulSet()["spec"]["template"];
        var label = pod["metadata"]["labels"]["app.kubernetes.io/name"].ToString();
        var ports = ((YamlSequenceNode)Container()["ports"]).ToDictionary(
            port => port["name"].ToString(),
            port => port["containerPort"].ToString()
        );
        foreach (var service in Documents("services.yaml"))
        {
            service["spec"]["selector"]["app.kubernetes.io/name"].ToString().Should().Be(label);
            Assert.All((YamlSequenceNode)service["spec"]["ports"], port =>
                port["port"].ToString().Should().Be(ports[port["name"].ToString()])
            );
        }

        Documents("disruption-budget.yaml")
            .Single()["spec"]["selector"]["matchLabels"]["app.kubernetes.io/name"]
            .ToString()
            .Should()
            .Be(label);
        Documents("services.yaml")
            .Select(service => service["metadata"]["name"].ToString())
            .Should()
            .Contain(StatefulSet()["spec"]["serviceName"].ToString());
    }

    /// <summary>
    /// Kubernetes refuses a change of these StatefulSet fields, so `kubectl apply` would fail on a cluster of an
    /// earlier release.
    /// </summary>
    [Fact]
    public void ImmutableFields_AreTheReleasedOnes()
    {
        var released = new YamlStream();
        released.Load(
            new StringReader(
                """
                serviceName: kvstore-peers
                podManagementPolicy: Parallel
                selector: {matchLabels: {app.kubernetes.io/name: kvstore}}
                # The API server has given released claims their apiVersion and kind, too.
                volumeClaimTemplates: [{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}}]
                """
            )
        );
        ((YamlMappingNode)StatefulSet()["spec"])
            .Where(field => field.Key.ToString() is not ("replicas" or "template" or "updateStrategy"))
            .Select(field => field.ToString())
            .Should()
            .Equal(((YamlMappingNode)released.Documents[0].RootNode).Select(field => field.ToString()));
        StatefulSet()["metadata"]["name"].ToString().Should().Be("kvstore");
        Documents("services.yaml")
            .Select(service =>
                $"{service["metadata"]["name"]} {((YamlMappingNode)service["spec"]).Children.ContainsKey("clusterIP")}"
            )
            .Should()
            .Equal("kvstore-peers True", "kvstore False");
    }

    /// <summary>Builds the environment of pod 1 as the kubelet would, and reads the member's options from it.</summary>
    [Fact]
    public async Task Environment_MakesTheMembersOptions()
    {
        using var secret = new TestFolder();
        foreach (var arguments in new[] { new[] { "ca" }, ["member", "tls", "localhost"] })
            await TestCertificates.MakeAsync(secret.Path, arguments);
        var environment = ((YamlMappingNode)Documents("settings.yaml").Single()["data"]).ToDictionary(
            pair => pair.Key.ToString(),
            pair => pair.Value.ToString()
        );
        foreach (var variable in ((YamlSequenceNode)Container()["env"]).Cast<YamlMappingNode>())
        {
            var value = variable.Children.TryGetValue("value", out var given)
                ? given.ToString()
                : ValueFrom((YamlMappingNode)variable["valueFrom"]);
            foreach (var (name, earlier) in environment)
                value = value.Replace($"$({name})", earlier, StringComparison.Ordinal);
            value.Should().NotContain("$(");
            environment[variable["name"].ToString()] = value.Replace(
                "/certs/server",
                secret.Path,
                StringComparison.Ordinal
            );
        }

        var settings = Settings.Join(
            ServerCommandLine.Read([]),
            environment.Where(pair => pair.Key.StartsWith("ETCD_", StringComparison.Ordinal)).ToDictionary()
        );
        var options = ServerOptionsReader.Read(settings);
        settings.Warnings.Should().BeEmpty();
        options.Name.Should().Be("kvstore-1");
        options
            .InitialCluster.Should()
            .HaveCount(int.Parse(StatefulSet()["spec"]["replicas"].ToString(), CultureInfo.InvariantCulture));
        options.Memory.Should().Be(MemoryBudget.OfProcess(4L << 30));
        options
            .AdvertiseClient.Select(url => url.ToString())
            .Should()
            .Equal("https://kvstore-1.kvstore-peers.prod.svc:2379");
    }

    [Fact]
    public async Task Probes_AskPathsThatAnswer()
    {
        var member = shared.Server;
        using var http = new HttpClient();
        foreach (var probe in new[] { "startupProbe", "livenessProbe", "readinessProbe" })
        {
            var get = Container()[probe]["httpGet"];
            get["port"].ToString().Should().Be("metrics");
            (await http.GetStringAsync(new Uri($"http://{member.Endpoint}{get["path"]}"))).Should().Be("ok\n");
        }
    }

    private static string ValueFrom(YamlMappingNode source) =>
        source.Children.TryGetValue("fieldRef", out var field)
            ? FieldOf(field["fieldPath"].ToString())
            : ResourceOf(source["resourceFieldRef"]["resource"].ToString());

    /// <summary>Returns the memory limit as the kubelet passes it to a container, in bytes.</summary>
    private static string ResourceOf(string path)
    {
        path.Should().Be("limits.memory");
        var limit = Container()["resources"]["limits"]["memory"].ToString();
        limit.Should().EndWith("Gi");
        return (long.Parse(limit[..^2], CultureInfo.InvariantCulture) << 30).ToString(CultureInfo.InvariantCulture);
    }

    private static string FieldOf(string path) =>
        path switch
        {
            "metadata.name" => "kvstore-1",
            "metadata.namespace" => "prod",
            _ => throw new InvalidOperationException($"no field {path}"),
        };

    private static YamlNode StatefulSet() => Documents("statefulset.yaml").Single();

    private static YamlNode Container() =>
        ((YamlSequenceNode)StatefulSet()["spec"]["template"]["spec"]["containers"]).Single();

    private static IEnumerable<YamlNode> Documents(string file)
    {
        var stream = new YamlStream();
        using var reader = new StreamReader(Path.Combine(_folder, file));
        stream.Load(reader);
        return stream.Documents.Select(document => document.RootNode);
    }
}
