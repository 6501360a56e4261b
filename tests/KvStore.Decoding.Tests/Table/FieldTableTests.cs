using System.Text.Json.Nodes;

namespace KvStore.Decoding.Tests;

/// <summary>
/// Tests the decoder's table of Kubernetes' protobuf fields. The first two tests need Kubernetes' Go packages;
/// <c>./build.sh kubernetes-table</c> fetches them and runs the tests.
/// </summary>
public sealed class FieldTableTests
{
    private static readonly string? _packages = Environment.GetEnvironmentVariable("KVSTORE_KUBERNETES_SOURCES");

    private static string Sources => Path.Combine(_packages!, "usr/share/gocode/src");

    [Fact]
    public void Table_IsMadeFromKubernetesDefinitions()
    {
        Assert.SkipWhen(_packages is null, "run ./build.sh kubernetes-table");
        var table = new TableMaker(Sources).Make(
            string.Join(", ", File.ReadAllLines(Path.Combine(_packages!, "versions")))
        );
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            File.WriteAllText(TableFile(), table);
        File.ReadAllText(TableFile()).Should().Be(table);
    }

    /// <summary>Kubernetes keeps a sample of each kind, with every field filled, in protobuf, JSON and YAML.</summary>
    [Fact]
    public void KubernetesOwnSamples_GiveTheirJsonAndYaml()
    {
        Assert.SkipWhen(_packages is null, "run ./build.sh kubernetes-table");
        var samples = new[] { "k8s.io/api", "k8s.io/apiextensions-apiserver/pkg/apis" }
            .SelectMany(static root => Directory.EnumerateFiles(Path.Combine(Sources, root, "testdata/HEAD"), "*.pb"))
            .Where(static file =>
                JsonNode.Parse(File.ReadAllText(Path.ChangeExtension(file, "json")))!["metadata"]?["uid"] is not null
            )
            .ToList();

        samples
            .Should()
            .HaveCountGreaterThan(150)
            .And.AllSatisfy(static file =>
            {
                var value = DecodedValue.Of([], File.ReadAllBytes(file), showSecrets: true).WithManagedFields();
                value.ToYaml().Should().Be(File.ReadAllText(Path.ChangeExtension(file, "yaml")), file);
                JsonNode
                    .DeepEquals(
                        JsonNode.Parse(value.ToJson()!),
                        JsonNode.Parse(File.ReadAllText(Path.ChangeExtension(file, "json")))
                    )
                    .Should()
                    .BeTrue(file);
            });
    }

    [Fact]
    public void EveryField_HasATypeThatTheDecoderKnows()
    {
        string[] simple =
        [
            "string",
            "bytes",
            "bool",
            "int",
            "double",
            "time",
            "microtime",
            "duration",
            "quantity",
            "intorstring",
            "strings",
            "json",
        ];
        var section = "";
        var fields = new List<MessageField>();
        foreach (
            var line in File.ReadLines(TableFile())
                .Concat(File.ReadLines(TableFile().Replace("-fields", "-retired-fields", StringComparison.Ordinal)))
                .Where(static line => line is not ([] or ['#', ..]))
        )
        {
            if (line is ['[', .. var name, ']'])
                section = name;
            else
                fields.AddRange(FieldTable.Find($"{section}.{line.Split(' ')[0]}")!);
        }

        fields.Should().HaveCountGreaterThan(3000);
        fields
            .Where(field =>
                FieldTable.Find(field.Type) is null && (field.Name.Length == 0 || !simple.Contains(field.Type))
            )
            .Should()
            .BeEmpty();
    }

    private static string TableFile()
    {
        var folder = new DirectoryInfo(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder.FullName, "KvStore.sln")))
            folder = folder.Parent!;
        return Path.Combine(folder.FullName, "src/Apps/KvStore.Decoding/Reading/kubernetes-fields.txt");
    }
}
