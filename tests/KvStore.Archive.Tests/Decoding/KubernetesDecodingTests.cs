using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Creates the objects of <c>objects.yaml</c> through a real API server, and compares kvctl's text with kubectl's, byte
/// for byte.
/// </summary>
[Trait("Tier", "soak")]
public sealed class KubernetesDecodingTests
{
    /// <summary>
    /// The fields that the API server adds when it reads an object. A row has the object's kind (null for all kinds),
    /// patterns for the field in JSON and in YAML, and the YAML that replaces the field.
    /// </summary>
    private static readonly (string? Kind, string Json, string Yaml, string YamlWithout)[] _addedOnReading =
    [
        // The API server adds metadata.resourceVersion to every object.
        (null, @"(?m)^ {8}""resourceVersion"": ""\d+"",\n", @"(?m)^  resourceVersion: ""\d+""\n", ""),
        // The API server adds apiVersion and kind in spec.volumeClaimTemplates.
        (
            "StatefulSet",
            @" {16}""apiVersion"": ""v1"",\n {16}""kind"": ""PersistentVolumeClaim"",\n",
            @"(?<=volumeClaimTemplates:\n  - )apiVersion: v1\n    kind: PersistentVolumeClaim\n    ",
            ""
        ),
        // A Job's metadata.labels default to the labels of its template.
        ("Job", @"(?m)^ {8}""labels"": \{\n(?: {12}.*\n)+ {8}\},\n", @"(?m)^  labels:\n(?:    .*\n)+", ""),
        // A PersistentVolumeClaim's status.phase defaults to Pending.
        ("PersistentVolumeClaim", @"\n {8}""phase"": ""Pending""\n {4}", @"\n  phase: Pending", " {}"),
    ];

    private static readonly string _files = Path.Combine(Checkout.Root, "tests/KvStore.Archive.Tests/Decoding");

    [Fact]
    public async Task ObjectsOfARealApiServer_AreWhatKubectlPrints()
    {
        LocalKubernetes.SkipUnlessAskedFor();
        await using var member = new ArchivingMember { Flags = [] };
        await member.InitializeAsync();
        using var kubernetes = await StartWithObjectsAsync(member);
        var stored = (await member.SucceedAsync("get", "/registry/", "--prefix", "--decode", "-w", "json"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => JsonNode.Parse(line)!)
            .ToList();

        // CustomResourceDefinitions are not compared, because Kubernetes serves them in a different API version than it
        // stores them in.
        var compared = stored
            .Where(static pair =>
                (string?)pair["format"] == "kubernetes"
                && pair["value"]!["metadata"]?["name"] is { } name
                && (
                    name.ToString().Contains("shop", StringComparison.Ordinal)
                    || name.ToString() is "v1.apps" or "kubernetes"
                )
                && (string?)pair["value"]!["kind"] != "CustomResourceDefinition"
            )
            .ToList();
        compared
            .Select(static pair => (string?)pair["value"]!["kind"])
            .Distinct()
            .Should()
            .HaveCountGreaterThanOrEqualTo(40);
        using (new FluentAssertions.Execution.AssertionScope())
        {
            foreach (var pair in compared)
            {
                await CompareAsync(member, kubernetes, pair, isJson: true);
                await CompareAsync(member, kubernetes, pair, isJson: false);
                await CompareAsync(member, kubernetes, pair, isJson: false, "--show-managed-fields");
            }
        }

        string Summary(string key) => (string)stored.Single(pair => (string?)pair["key"] == key)["summary"]!;
        stored.Should().NotContain(static pair => (string?)pair["format"] == "bytes");
        Summary("/registry/endpointslices/shop/shop").Should().Be("discovery.k8s.io/v1 EndpointSlice");
        Summary("/registry/services/endpoints/shop/shop").Should().StartWith("encrypted by aescbc with key first, ");
        Summary("/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.shop.example")
            .Should()
            .EndWith("/v1beta1 CustomResourceDefinition");
        (await member.SucceedAsync("get", "/registry/shop.example/widgets/shop/shop", "--hex", "--print-value-only"))
            .Should()
            .StartWith(@"\xd9\xd9\xf7", "it is CBOR");
        (await member.SucceedAsync("get", "/registry/secrets/", "--prefix", "--decode"))
            .Should()
            .Contain("<hidden: 13 bytes>")
            .And.NotContainAny("correct", "Y29ycmVj");
    }

    private static async Task CompareAsync(
        ArchivingMember member,
        LocalKubernetes kubernetes,
        JsonNode pair,
        bool isJson,
        params string[] flags
    )
    {
        var key = (string)pair["key"]!;
        var value = pair["value"]!;
        var resource =
            value["kind"]
            + (value["apiVersion"]!.ToString().Split('/') is [var group, var version] ? $".{version}.{group}" : "");
        var theirs = await kubernetes.SucceedAsync(
            string.Join(
                ' ',
                [
                    "get",
                    resource,
                    $"{value["metadata"]!["name"]}",
                    $"--namespace={value["metadata"]!["namespace"]}",
                    isJson ? "-ojson" : "-oyaml",
                    .. flags,
                ]
            )
        );
        var ours = await member.SucceedAsync([
            "get",
            key,
            "--decode",
            "--show-secrets",
            "--print-value-only",
            "-w",
            isJson ? "json" : "simple",
            .. flags,
        ]);
        foreach (
            var added in _addedOnReading.Where(added => added.Kind is null || added.Kind == (string?)value["kind"])
        )
            theirs = isJson
                ? Regex.Replace(theirs, added.Json, "")
                : Regex.Replace(theirs, added.Yaml, added.YamlWithout);
        ours.Should().Be(theirs, key);
    }

    private static async Task<LocalKubernetes> StartWithObjectsAsync(ArchivingMember member)
    {
        await File.WriteAllTextAsync(
            member.Folder.Combine("encryption.yaml"),
            $$"""
            apiVersion: apiserver.config.k8s.io/v1
            kind: EncryptionConfiguration
            resources: [{resources: [endpoints], providers: [{aescbc: {keys: [{name: first, secret: "{{Convert.ToBase64String(
                new byte[32]
            )}}"}]} }]}]
            """
        );
        var kubernetes = new LocalKubernetes(member.Folder, member.Server.Endpoint);
        try
        {
            // Kubernetes stores a DeviceClass in an API version that it does not serve by default.
            await kubernetes.StartAsync(
                "--encryption-provider-config=encryption.yaml",
                "--feature-gates=CBORServingAndStorage=true",
                "--runtime-config=resource.k8s.io/v1beta2=true"
            );
            await kubernetes.SucceedAsync($"apply --validate=false -f {_files}/objects.yaml");
            await kubernetes.SucceedAsync("wait --for=condition=Established --timeout=100s crd/widgets.shop.example");
            await kubernetes.SucceedAsync($"apply --validate=false -f {_files}/widget.yaml");
            await kubernetes.SucceedAsync(
                $"-n shop patch pod shop --subresource=status --patch-file={_files}/pod-status.yaml"
            );
            return kubernetes;
        }
        catch
        {
            kubernetes.Dispose();
            throw;
        }
    }
}
