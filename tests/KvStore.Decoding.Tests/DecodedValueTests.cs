using System.Text.Json;
using KvStore.Primitives;
using static KvStore.Decoding.Tests.Samples;
using static KvStore.Testing.KubernetesSamples;

namespace KvStore.Decoding.Tests;

/// <summary>
/// Tests the decoder on handwritten examples. <c>KubernetesDecodingTests</c> compares with a real kubectl, and
/// <c>FieldTableTests</c> with Kubernetes' samples.
/// </summary>
public sealed class DecodedValueTests
{
    [Fact]
    public void Pod_HasTimesQuantitiesPortsAndInlineFields_AndNoEmptyOnes() =>
        Decode(Pod())
            .ToYaml()
            .Should()
            .Be(
                """
                apiVersion: v1
                kind: Pod
                metadata:
                  creationTimestamp: "2023-11-14T22:13:20Z"
                  name: web
                  namespace: shop
                spec:
                  containers:
                  - args:
                    - --port
                    - "80"
                    image: web:1
                    livenessProbe:
                      httpGet:
                        port: http
                    name: web
                    readinessProbe:
                      tcpSocket:
                        port: 8080
                    resources:
                      limits:
                        cpu: 250m
                  terminationGracePeriodSeconds: 0
                  volumes:
                  - emptyDir:
                      sizeLimit: 1Gi
                    name: data
                status:
                  conditions:
                  - lastProbeTime: null
                    lastTransitionTime: "1970-01-01T00:00:00Z"
                    status: "True"
                    type: Ready

                """
            );

    /// <summary>
    /// An API server up to 1.24 stores an empty `clusterName` in every object. If the decoder printed that field by its
    /// number, kubectl would refuse the output.
    /// </summary>
    [Fact]
    public void FieldsAndKindsOfEarlierReleases_HaveTheirNames()
    {
        Compact(Stored("v1", "Service", Metadata("web", Field(15, "")), Field(2, Field(16, "*"))))
            .Should()
            .Be(
                """
                {"apiVersion":"v1","kind":"Service","metadata":{"name":"web","namespace":"shop"},"spec":{"topologyKeys":["*"]}}
                """
            );
        Compact(Stored("policy/v1beta1", "PodSecurityPolicy", Metadata("open"), Field(2, Field(1, 1))))
            .Should()
            .Contain("\"privileged\":true");
    }

    [Theory]
    [InlineData("aesgcm:v1", "key:1")]
    [InlineData("aescbc:v1", "prod:main:v2")]
    [InlineData("kms:v1", "arn:aws:kms:x")]
    public void KeyName_WithShortParts_IsWhole(string provider, string name) =>
        Decode([.. Utf8($"k8s:enc:{provider}:{name}:"), 0, 0xB8, (byte)':', 7]).KeyName.Should().Be(name);

    [Fact]
    public void ManagedFields_AreShownWhenAskedFor() =>
        Decode(Pod())
            .WithManagedFields()
            .ToYaml()
            .Should()
            .Contain("  managedFields:\n  - fieldsV1:\n      f:spec: {}\n    manager: kubectl\n");

    [Fact]
    public void Json_IsSortedAndEscapedAsByKubectl() =>
        Decode(Utf8("""{"kind":"A","b":[1,{}],"apiVersion":"x/v1","a":"<é\u202e\n"}"""))
            .ToJson()
            .Should()
            .Be(
                """
                {
                    "a": "\u003cé\u202e\n",
                    "apiVersion": "x/v1",
                    "b": [
                        1,
                        {}
                    ],
                    "kind": "A"
                }

                """
            );

    [Fact]
    public void UnknownFields_AppearByNumber_AlsoWithinInlineMessagesAndQuantities()
    {
        var volume = Field(
            1,
            Field(1, "a"),
            Field(2, Field(99, 1), Field(2, Field(2, Field(1, "1Gi"), Field(2, 5)))),
            Field(99, 2)
        );
        Compact(Stored("v1", "Pod", Field(2, volume, Field(900, "new"), Field(900, [0xFF, 0xFE]))))
            .Should()
            .Be(
                """
                {"apiVersion":"v1","kind":"Pod","spec":{"900":["new","base64://4="],"containers":null,
                "volumes":[{"2.99":1,"99":2,"emptyDir":{"sizeLimit":{"1":"1Gi","2":5}},"name":"a"}]}}
                """.ReplaceLineEndings("")
            );
    }

    [Fact]
    public void UnknownKind_AppearsByNumber() =>
        Compact(Stored("future/v9", "Thing", Metadata("a"), Field(2, -1)))
            .Should()
            .Be("""{"1":{"1":"a","2":"","3":"shop","7":0},"2":-1,"apiVersion":"future/v9","kind":"Thing"}""");

    [Fact]
    public void Cbor_IsReadAsKubernetesWritesIt() =>
        Compact(Cbor("Widget", "spec", "ab"))
            .Should()
            .Be("""{"apiVersion":"v1","kind":"Widget","spec":{"bytes":"YWI=","list":[-3,1.5,true,null,"é"]}}""");

    [Fact]
    public void Lease_HasMicroseconds() =>
        Decode(Stored("coordination.k8s.io/v1", "Lease", Field(2, Field(4, Field(1, 60), Field(2, 1_999)))))
            .ToYaml()
            .Should()
            .Contain("renewTime: \"1970-01-01T00:01:00.000001Z\"");

    [Theory]
    [InlineData("k8s:enc:aescbc:v1:key1:a:b", "# encrypted by aescbc with key key1, 26 bytes\n")]
    [InlineData(
        "k8s:enc:aescbc:v1:key-2025-03-04T10:05:00+01:00:\0x:",
        "# encrypted by aescbc with key key-2025-03-04T10:05:00+01:00, 51 bytes\n"
    )]
    [InlineData("k8s:enc:secretbox:v1:team:blue:a:", "# encrypted by secretbox with key team:blue, 33 bytes\n")]
    [InlineData("k8s:enc:kms:v2:vault\e:\0", "# encrypted by kms v2 with key vault\\u001b, 23 bytes\n")]
    [InlineData("", "\n")]
    [InlineData("a\tb\r\n\e[2J\u202e\n", "a\tb\\r\n\\u001b[2J\\u202e\n")]
    [InlineData("{not JSON", "{not JSON\n")]
    [InlineData("[12345678901234567890123]", "[\n    12345678901234567890123\n]\n")]
    [InlineData(
        "k8s\0\n",
        "# 5 bytes (damaged protobuf)\n00000000  6b 38 73 00 0a                                   |k8s..|\n"
    )]
    public void OtherValues_ArePrintedByTheirKind(string value, string printed) =>
        Decode(Utf8(value)).Printed().Should().Be(printed);

    [Theory]
    [InlineData("plain text", "plain text")]
    [InlineData("", "\"\"")]
    [InlineData("no", "\"no\"")]
    [InlineData("1_000", "\"1_000\"")]
    [InlineData("0x1F", "\"0x1F\"")]
    [InlineData("12:30", "\"12:30\"")]
    [InlineData("2024-02-29", "\"2024-02-29\"")]
    [InlineData("2023-02-29", "2023-02-29")]
    [InlineData("10.0.0.1", "10.0.0.1")]
    [InlineData("*", "'*'")]
    [InlineData("it's: so", "'it''s: so'")]
    [InlineData("a\nb", "|-\n  a\n  b")]
    [InlineData(" a\n\n", "|2+\n   a\n")]
    [InlineData("a \nb", "\"a \\nb\"")]
    [InlineData("\t😀\u202e", "\"\\t\\U0001F600\\u202E\"")]
    public void Yaml_QuotesAsKubectlDoes(string text, string yaml) =>
        Decode(Utf8($"{{\"a\":{JsonSerializer.Serialize(text)}}}")).ToYaml().Should().Be($"a: {yaml}\n");

    [Fact]
    public void Yaml_SortsDigitsAsNumbers_AndBeforeLetters() =>
        YamlRules.InOrder(["ab", "a10", "a_", "aB", "a2", "a"]).Should().Equal("a", "a_", "a2", "a10", "aB", "ab");

    [Theory]
    [InlineData(0, "0s")]
    [InlineData(1_500, "1.5µs")]
    [InlineData(-150_000_000, "-150ms")]
    [InlineData(3_602_500_000_000, "1h0m2.5s")]
    [InlineData(long.MinValue, "-2562047h47m16.854775808s")]
    public void Durations_AreGos(long nanoseconds, string text) =>
        GoDuration.FormatNanoseconds(nanoseconds).Should().Be(text);

    [Theory]
    [InlineData(100.0, "100", "100")]
    [InlineData(-0.25, "-0.25", "-0.25")]
    [InlineData(1234567.5, "1234567.5", "1.2345675e+06")]
    [InlineData(0.00001, "0.00001", "1e-05")]
    [InlineData(1e-7, "1e-7", "1e-07")]
    [InlineData(1e21, "1e+21", "1e+21")]
    public void Fractions_AreGos(double value, string json, string yaml) =>
        (GoForms.JsonNumber(value), GoForms.YamlNumber(json)).Should().Be((json, yaml));

    private static string Compact(byte[] value) => JsonText.Compact(Decode(value).Shown()!);
}
