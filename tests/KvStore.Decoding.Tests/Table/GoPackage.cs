using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Decoding.Tests;

/// <summary>
/// The declarations of one of Kubernetes' Go packages. The protobuf field numbers come from its <c>generated.proto</c>,
/// because the tags in the Go files are wrong in places. The names in JSON, and which fields are pointers, are only in
/// the Go files.
/// </summary>
internal sealed partial class GoPackage
{
    public GoPackage(string folder)
    {
        foreach (var file in Directory.EnumerateFiles(folder, "*.go").Order(StringComparer.Ordinal))
        {
            if (
                file.EndsWith("_test.go", StringComparison.Ordinal)
                || file.Contains("generated", StringComparison.Ordinal)
            )
                continue;
            var code = WithoutComments(File.ReadAllText(file));
            var imports = Import()
                .Matches(code)
                .DistinctBy(static import => import.Groups["path"].Value)
                .ToDictionary(
                    static import =>
                        import.Groups["alias"].Success
                            ? import.Groups["alias"].Value
                            : Path.GetFileName(import.Groups["path"].Value),
                    static import => import.Groups["path"].Value
                );
            foreach (Match type in Declaration().Matches(code))
                Types[type.Groups["name"].Value] = new GoType(
                    type.Groups["other"].Value,
                    [.. Field().Matches(type.Groups["fields"].Value).Select(FieldOf)],
                    imports
                );
            if (Group().Match(code) is { Success: true } group)
                ApiVersion = $"{group.Groups[1].Value}/{Path.GetFileName(folder)}".TrimStart('/');
        }

        var proto = Path.Combine(folder, "generated.proto");
        foreach (Match message in Message().Matches(File.Exists(proto) ? WithoutComments(File.ReadAllText(proto)) : ""))
        {
            Numbers[message.Groups["name"].Value] = Numbered()
                .Matches(message.Groups["fields"].Value)
                .ToDictionary(
                    static field => field.Groups[1].Value,
                    static field => int.Parse(field.Groups[2].Value, CultureInfo.InvariantCulture),
                    StringComparer.OrdinalIgnoreCase
                );
        }
    }

    public string? ApiVersion { get; }

    public Dictionary<string, GoType> Types { get; } = [];

    /// <summary>The protobuf field numbers, indexed by message and then by field name.</summary>
    public Dictionary<string, Dictionary<string, int>> Numbers { get; } = [];

    private static GoField FieldOf(Match field)
    {
        var type = field.Groups["type"].Value;
        var tags = field.Groups["tags"].Value;
        return new GoField(
            field.Groups["name"].Success ? field.Groups["name"].Value : type.Split('.')[^1],
            type,
            JsonTag().Match(tags) is { Success: true } json ? json.Groups[1].Value.Split(',') : null,
            ProtobufName().Match(tags).Groups[1].Value
        );
    }

    private static string WithoutComments(string code) => Comment().Replace(code, "");

    [GeneratedRegex(@"^\s*//.*|^\s*/\*(?s:.*?)\*/| // .*", RegexOptions.Multiline)]
    private static partial Regex Comment();

    [GeneratedRegex(@"^(?:\t|import )(?:(?<alias>\w+) )?""(?<path>k8s\.io/[^""]+)""$", RegexOptions.Multiline)]
    private static partial Regex Import();

    [GeneratedRegex(
        @"^type (?<name>\w+) (?:struct ?\{(?<fields>[^}]*)\}|(?:= )?(?<other>\S+)$)",
        RegexOptions.Multiline
    )]
    private static partial Regex Declaration();

    [GeneratedRegex(@"^\t(?:(?<name>\w+) +)?(?<type>[^\s`]+) +`(?<tags>.*)`", RegexOptions.Multiline)]
    private static partial Regex Field();

    [GeneratedRegex(@"json:""([^""]*)""")]
    private static partial Regex JsonTag();

    [GeneratedRegex(@"protobuf:""[^""]*name=([\w$]+)")]
    private static partial Regex ProtobufName();

    [GeneratedRegex(@"^const GroupName = ""(.*)""", RegexOptions.Multiline)]
    private static partial Regex Group();

    [GeneratedRegex(@"^message (?<name>\w+) \{(?<fields>[^}]*)\}", RegexOptions.Multiline)]
    private static partial Regex Message();

    [GeneratedRegex(@"(\w+) = (\d+)")]
    private static partial Regex Numbered();
}

/// <summary>A Go struct with its fields, or a named type whose underlying type is <c>Other</c>.</summary>
internal sealed record GoType(string Other, GoField[] Fields, Dictionary<string, string> Imports);

/// <summary>
/// A field of a Go struct. <c>Json</c> holds the parts of its JSON tag: the name, and then the options.
/// </summary>
internal sealed record GoField(string Name, string Type, string[]? Json, string ProtobufName);
