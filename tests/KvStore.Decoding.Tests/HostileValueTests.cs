using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Primitives;
using YamlDotNet.RepresentationModel;
using static KvStore.Decoding.Tests.Samples;
using static KvStore.Testing.KubernetesSamples;

namespace KvStore.Decoding.Tests;

/// <summary>
/// Property tests with fixed seeds: no value makes the decoder throw, print a control character, or break out of its
/// quotes.
/// </summary>
public sealed partial class HostileValueTests
{
    private static readonly int _seeds = int.TryParse(
        Environment.GetEnvironmentVariable("KVSTORE_DECODER_SEEDS"),
        out var seeds
    )
        ? seeds
        : 1500;
    private static readonly int _first = int.TryParse(Environment.GetEnvironmentVariable("KVSTORE_SEED"), out var first)
        ? first
        : 0;

    private static readonly string[] _pieces =
    [
        " ",
        "  ",
        "\n",
        "\r",
        "\t",
        "\e[2J",
        "\a",
        "\u007f",
        "\u009b",
        "\u0085",
        "\u2028",
        "\u202e",
        "\u2066",
        "\ufeff",
        "😀",
        "é",
        "'",
        "\"",
        "\\",
        ": ",
        "#",
        "-",
        "---",
        "?",
        "|",
        "{",
        "<b>",
        "null",
        "1",
        "0",
        ".",
        "e",
        "kind: Pod",
        "a long run of words that makes a line fold",
        new('k', 130),
    ];

    [Fact]
    public void CutProtobuf_IsBytes()
    {
        // The loop stops before the Pod's last four bytes. They are two empty fields of Kubernetes' protobuf envelope,
        // and the value is valid without them.
        var pod = Pod();
        for (var length = 4; length < pod.Length - 4; length++)
            Decode(pod[..length])
                .Should()
                .Match<DecodedValue>(static value =>
                    value.Kind == ValueKind.Bytes && value.Problem == "damaged protobuf"
                );
    }

    [Fact]
    public void DamagedValues_AreShownSafely()
    {
        byte[][] samples =
        [
            Pod(),
            Secret(),
            JsonSecret(),
            Cbor("Widget", "spec", "ab"),
            Stored("x/v1", "New", Pod()[4..]),
            Utf8("k8s:enc:kms:v2:name:data"),
        ];
        var kinds = new HashSet<ValueKind>();
        for (var seed = _first; seed < _first + _seeds; seed++)
        {
            var random = new Prng((ulong)seed);
            var whole = samples[random.Below(samples.Length)];
            var value = Decode(Damaged(whole, random), showSecrets: random.Chance(1, 2)).WithManagedFields();
            kinds.Add(value.Kind);
            ShouldBeSafe(value, Decode(whole), seed);
            if (value.ToJson() is { } json)
                Assert.NotNull(JsonNode.Parse(json));
        }

        kinds.Should().BeEquivalentTo(Enum.GetValues<ValueKind>());
    }

    [Fact]
    public void AnyText_StaysOneText_InYamlAndJson()
    {
        for (var seed = _first; seed < _first + _seeds; seed++)
        {
            var random = new Prng((ulong)seed);
            string Text() =>
                string.Concat(Enumerable.Range(0, random.Below(7)).Select(_ => _pieces[random.Below(_pieces.Length)]));
            var key = Text();
            var text = Text();
            var value = Decode(ConfigMap(key, text));

            ShouldBeSafe(value, Decode(ConfigMap(random.Chance(1, 2) ? key : Text(), Text())), seed);
            ShouldBeSafe(Decode(Utf8(text)), Decode(Utf8(key)), seed);
            ShouldBeSafe(Decode(Stored(key, text)), value, seed);
            var yaml = new YamlStream();
            yaml.Load(new StringReader(value.ToYaml()!));
            var read = Assert.Single((YamlMappingNode)Assert.Single(yaml.Documents).RootNode["data"]);
            Assert.Equal(
                (seed, key, text),
                (seed, ((YamlScalarNode)read.Key).Value, ((YamlScalarNode)read.Value).Value)
            );
            Assert.Equal(text, JsonElement.Parse(value.ToJson()!).GetProperty("data").GetProperty(key).GetString());
        }
    }

    [Theory]
    [InlineData("json", 100)]
    [InlineData("cbor", 100)]
    [InlineData("unknown protobuf", 100)]
    [InlineData("known protobuf", 100)]
    public void Nesting_IsDecodedUpToTheLimit(string format, int limit)
    {
        var deepest = Decode(Nested(format, limit));
        deepest.ToJson().Should().MatchRegex($"\n {{{4 * (limit - 1)}}}[\"1]");
        deepest.ToJsonNode()!.ToJsonString().Should().NotBeEmpty();
        foreach (var levels in new[] { limit + 1, limit + 2 + new Prng(1).Below(1000), 50_000 })
        {
            var value = Decode(Nested(format, levels));
            (value.Kind, value.Problem)
                .Should()
                .Be((format == "json" ? ValueKind.Text : ValueKind.Bytes, $"nested deeper than {limit} levels"));
        }
    }

    [Fact]
    public void ValuesPastALimit_AreBytes()
    {
        static byte[] List(int items) => [0xD9, 0xD9, 0xF7, 0x9F, .. new byte[items], 0xFF];
        static byte[] Letters(int count) => Utf8(new string('a', count));
        Decode(Letters(16 << 20)).Kind.Should().Be(ValueKind.Text);
        Decode(Letters((16 << 20) + 1)).Summary.Should().Be("16777217 bytes (larger than 16 MiB)");
        Decode(List(499_999)).Kind.Should().Be(ValueKind.Json);
        Decode(List(500_000)).Problem.Should().Be("more than 500000 fields");
        Decode([0xD9, 0xD9, 0xF7, .. Enumerable.Repeat((byte)0x81, 60), .. List(140_000)[3..]])
            .Problem.Should()
            .Be("too large to format");
    }

    [Theory]
    [InlineData("""{"kind":"Wid""", "text, 12 bytes (*JSON*)")]
    [InlineData("[section]", "text, 9 bytes")]
    public void DamagedJsonObject_IsTextWithTheReason(string text, string summary) =>
        Decode(Utf8(text)).Summary.Should().Match(summary);

    private static byte[] Nested(string format, int levels)
    {
        if (format == "json")
            return Utf8(new string('[', levels - 1) + "1" + new string(']', levels - 1));
        if (format == "cbor")
            return [0xD9, 0xD9, 0xF7, .. Enumerable.Repeat((byte)0x81, levels - 1), 1];
        // "known protobuf" nests the schema of a CustomResourceDefinition through its field 28 (`not`), which holds
        // another schema. The outermost schema, spec.versions[0].schema.openAPIV3Schema, is already at depth 6.
        var isKnown = format == "known protobuf";
        var heads = new Stack<byte[]>();
        var length = 3;
        for (var level = isKnown ? 7 : 2; level < levels; level++)
        {
            heads.Push([.. Varint(((isKnown ? 28 : 1) << 3) | 2), .. Varint(length)]);
            length += heads.Peek().Length;
        }

        byte[] chain = [.. heads.SelectMany(static head => head), .. Field(1, "a")];
        return isKnown
            ? Stored(
                "apiextensions.k8s.io/v1",
                "CustomResourceDefinition",
                Field(2, Field(7, Field(4, Field(1, chain))))
            )
            : Stored("x/v1", "New", chain);
    }

    private static byte[] Damaged(byte[] whole, Prng random)
    {
        var bytes = whole;
        for (var faults = 1 + random.Below(3); faults > 0 && bytes.Length > 0; faults--)
        {
            var at = random.Below(bytes.Length);
            var other = random.Below(bytes.Length);
            bytes = random.Below(6) switch
            {
                0 => bytes[..at],
                1 => [.. bytes[..at], .. bytes[other..]],
                2 => [.. bytes[..at], .. Varint((long)random.NextUInt64()), .. bytes[at..]],
                3 => [.. bytes[..at], (byte)random.Below(256), .. bytes[(at + 1)..]],
                _ => [.. bytes[..at], (byte)(bytes[at] ^ (1 << random.Below(8))), .. bytes[(at + 1)..]],
            };
        }

        return bytes;
    }

    internal static void ShouldBeSafe(DecodedValue value, DecodedValue other, int seed)
    {
        var lines = value.Summary + string.Concat(Changes(other, value));
        var all = lines + value.Printed() + value.ToYaml() + value.ToJson();
        if (Unsafe().IsMatch(all) || lines.Contains('\n', StringComparison.Ordinal))
            Assert.Fail($"seed {seed}: {JsonSerializer.Serialize(all)}");
    }

    [GeneratedRegex(@"[\p{Cc}\u061C\u200E\u200F\u2028-\u202E\u2066-\u2069-[\n\t]]")]
    private static partial Regex Unsafe();
}
