using System.Text.Json.Nodes;
using KvStore.Testing;
using YamlDotNet.RepresentationModel;

namespace KvStore.Server.Tests;

/// <summary>Runs Helm on the chart, for the namespace prod, and reads the objects that it makes.</summary>
internal static class HelmChart
{
    /// <summary>
    /// Values with which the chart generates no keys, because key generation takes most of a rendering's time.
    /// </summary>
    public const string NoKeys = "tls.source=cert-manager,tls.issuer.name=ca";

    private static readonly string _folder = Path.Combine(Checkout.Root, "deploy/helm/kvstore");

    public static string Helm
    {
        get
        {
            Assert.SkipWhen(
                Checkout.Helm is null,
                "helm is missing: './build.sh test-e2e' brings it if micromamba is installed"
            );
            return Checkout.Helm;
        }
    }

    /// <summary>Returns the ETCD_ variables that have literal values in a pod template.</summary>
    public static Dictionary<string, string> Flags(YamlNode owner) =>
        ((YamlSequenceNode)owner["spec"]["template"]["spec"]["containers"][0]["env"])
            .Cast<YamlMappingNode>()
            .Where(static variable =>
                variable["name"].ToString().StartsWith("ETCD_", StringComparison.Ordinal)
                && variable.Children.ContainsKey("value")
            )
            .ToDictionary(
                static variable => variable["name"].ToString(),
                static variable => variable["value"].ToString()
            );

    public static YamlNode Named(YamlNode list, string name) =>
        ((YamlSequenceNode)list).Single(item => item["name"].ToString() == name);

    public static Dictionary<string, string> Fields(YamlNode map) =>
        ((YamlMappingNode)map).ToDictionary(
            static field => field.Key.ToString(),
            static field => field.Value.ToString()
        );

    public static IEnumerable<string> Texts(YamlNode list) =>
        ((YamlSequenceNode)list).Select(static item => item.ToString());

    public static Task<ProcessResult> TemplateAsync(string release, params string[] options) =>
        ChildProcess.RunAsync(Helm, ["template", release, _folder, "--namespace=prod", .. options]);

    /// <summary>Renders the chart, and returns its objects by "Kind/name".</summary>
    public static async Task<Dictionary<string, YamlMappingNode>> RenderAsync(string release, params string[] options)
    {
        var result = await TemplateAsync(release, options);
        result.ExitCode.Should().Be(0, result.Errors);
        return Objects(result.Output);
    }

    /// <summary>
    /// Runs `helm install --dry-run` against a fake cluster that has the <c>existing</c> objects, given as JSON.
    /// Returns the rendered objects and the chart's notes.
    /// </summary>
    public static async Task<(Dictionary<string, YamlMappingNode> Objects, string Notes)> InstallAsync(
        string values,
        params string[] existing
    )
    {
        using var home = new TestFolder();
        await using var api = new FakeKubernetesApi(existing);
        var result = await ChildProcess.RunAsync(
            Helm,
            [
                "install",
                "kvstore",
                _folder,
                "--namespace=prod",
                values,
                "--dry-run=server",
                "--output=json",
                $"--kube-apiserver={api.Url}",
                "--disable-openapi-validation",
                "--take-ownership",
            ],
            environment: new Dictionary<string, string> { ["KUBECONFIG"] = "/dev/null", ["KUBECACHEDIR"] = home.Path }
        );
        result.ExitCode.Should().Be(0, result.Errors);
        var release = JsonNode.Parse(result.Output)!;
        var manifests = release["hooks"]!.AsArray().Append(release).Select(static part => (string?)part!["manifest"]);
        return (Objects(string.Join("\n---\n", manifests)), (string)release["info"]!["notes"]!);
    }

    /// <summary>
    /// Finds the Kubernetes Job for a task such as "setup". It matches the start of the name, because the chart may
    /// append a hash.
    /// </summary>
    public static YamlMappingNode JobOf(Dictionary<string, YamlMappingNode> objects, string task) =>
        objects.Single(pair => pair.Key.StartsWith($"Job/kvstore-{task}", StringComparison.Ordinal)).Value;

    public static YamlMappingNode PodOf(YamlNode owner) => (YamlMappingNode)owner["spec"]["template"]["spec"];

    public static IEnumerable<YamlMappingNode> Documents(string text)
    {
        var stream = new YamlStream();
        stream.Load(new StringReader(text));
        return stream.Documents.Select(static document => document.RootNode).OfType<YamlMappingNode>();
    }

    private static Dictionary<string, YamlMappingNode> Objects(string text) =>
        Documents(text).ToDictionary(static document => $"{document["kind"]}/{document["metadata"]["name"]}");
}
