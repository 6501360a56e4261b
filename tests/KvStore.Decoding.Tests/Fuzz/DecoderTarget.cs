using System.Text.Json;
using KvStore.Testing;
using static KvStore.Decoding.Tests.Samples;
using static KvStore.Testing.KubernetesSamples;

namespace KvStore.Decoding.Tests;

/// <summary>
/// Fuzzes the value decoder. The input is a stored value and, optionally, its next version. Printing and comparing them
/// must be safe, and their JSON output must be valid.
/// </summary>
public sealed class DecoderTarget : FuzzTarget
{
    public override IEnumerable<string> Words =>
        [
            "Deployment",
            "apps/v1",
            "SecretList",
            "\"items\"",
            "\"stringData\"",
            "\"managedFields\"",
            "\"annotations\"",
            "\\u202e",
            "\\ud800",
            "1e400",
            "kms",
        ];

    public override IEnumerable<byte[]> StartingInputs() =>
        [
            Parts.Join(Pod(), Pod(image: "web:2")),
            Secret(),
            Parts.Join(JsonSecret(), Secret()),
            Cbor("Widget", "spec", "ab"),
            Stored("x/v1", "New", Pod()[4..]),
            Parts.Join(ConfigMap("a", "b\nc"), ConfigMap("a", "b\nd")),
            Utf8("k8s:enc:aescbc:v1:key:12:data"),
            Parts.Join("""[{"name":"a"},1.5]""", """[{"name":"b"}]"""),
        ];

    protected override bool Read(byte[] input)
    {
        var parts = Parts.Split(input);
        var value = Decode(parts[0]);
        var next = Decode(parts[^1], showSecrets: parts.Count == 1).WithManagedFields();
        HostileValueTests.ShouldBeSafe(value, next, seed: 0);
        HostileValueTests.ShouldBeSafe(next, value, seed: 0);
        var node = next.ToJsonNode();
        if (next.ToJson() is { } json)
        {
            var options = new JsonDocumentOptions { MaxDepth = 1000 };
            Assert.Equal(
                node?.ToJsonString(),
                System.Text.Json.Nodes.JsonNode.Parse(json, documentOptions: options)?.ToJsonString()
            );
        }

        return value.Kind != ValueKind.Bytes;
    }
}
