using System.Text;

namespace KvStore.Decoding.Tests;

/// <summary>
/// Makes <c>kubernetes-fields.txt</c> from Kubernetes' Go packages: every kind that has metadata, and all messages
/// within them.
/// </summary>
internal sealed class TableMaker(string sources)
{
    private const string Head = """
        # The fields of Kubernetes' objects. Made by `./build.sh kubernetes-table`; do not edit.
        # The names, numbers and types are those of the Kubernetes Authors' API definitions (Apache License 2.0), from Debian's packages:
        #   {0}
        #
        # [API VERSION]
        # Message NUMBER:NAME:TYPE ...
        # A field without a name is inline. Before a type, * is a pointer, [] a list and {} a map. After it, ? is omitempty and ! omitzero.

        """;

    /// <summary>
    /// The messages that have a custom JSON encoding, each with the name by which <c>ProtobufObject</c> knows that
    /// encoding.
    /// </summary>
    private static readonly Dictionary<string, string> _ownForms = new()
    {
        ["Time"] = "time",
        ["MicroTime"] = "microtime",
        ["Duration"] = "duration",
        ["Quantity"] = "quantity",
        ["IntOrString"] = "intorstring",
        ["RawExtension"] = "json",
        ["FieldsV1"] = "json",
        ["JSON"] = "json",
        ["ExtraValue"] = "strings",
    };

    private readonly Dictionary<string, GoPackage> _packages = [];
    private readonly SortedDictionary<string, SortedDictionary<string, string>> _sections = new(StringComparer.Ordinal);

    public string Make(string versions)
    {
        var paths = new[] { "k8s.io/api", "k8s.io/apiextensions-apiserver/pkg/apis" }
            .SelectMany(root =>
                Directory.EnumerateFiles(Path.Combine(sources, root), "generated.proto", SearchOption.AllDirectories)
            )
            .Select(file => Path.GetRelativePath(sources, Path.GetDirectoryName(file)!));
        foreach (var path in paths)
        {
            foreach (var (name, type) in Package(path).Types)
            {
                if (
                    type.Fields.Any(static field => field.Name == "TypeMeta")
                    && type.Fields.Any(static field => field.Type.EndsWith(".ObjectMeta", StringComparison.Ordinal))
                )
                    Add(path, name);
            }
        }

        var table = new StringBuilder(Head.Replace("{0}", versions, StringComparison.Ordinal));
        foreach (var (section, messages) in _sections)
            table.Append("\n[").Append(section).Append("]\n").AppendJoin('\n', messages.Values).Append('\n');
        return table.ToString();
    }

    private GoPackage Package(string path) =>
        _packages.TryGetValue(path, out var package)
            ? package
            : _packages[path] = new GoPackage(Path.Combine(sources, path));

    private void Add(string path, string name)
    {
        var package = Package(path);
        _sections.TryAdd(package.ApiVersion!, new(StringComparer.Ordinal));
        var messages = _sections[package.ApiVersion!];
        if (!messages.TryAdd(name, name))
            return;
        var type = package.Types[name];
        var numbers = package.Numbers[name];
        var fields = type.Fields.Where(static field => field.Name != "TypeMeta").ToList();
        if (fields.Count != numbers.Count)
            throw new InvalidDataException(
                $"{path}.{name} has {fields.Count} fields in Go and {numbers.Count} in protobuf"
            );
        foreach (var field in fields)
        {
            // A field without a JSON tag belongs to a message with a custom JSON encoding, which omits empty fields.
            var json = field.Json ?? [field.Name, "omitempty"];
            var number = new[] { field.ProtobufName, json[0], field.Name }
                .Where(numbers.ContainsKey)
                .Select(key => numbers[key])
                .FirstOrDefault();
            if (number == 0)
                throw new InvalidDataException($"{path}.{name}.{field.Name} has no number");
            var target = TypeOf(path, type, field.Type)
                .Replace($"<{package.ApiVersion}>", "", StringComparison.Ordinal)
                .Replace("<", "", StringComparison.Ordinal)
                .Replace('>', '.');
            messages[name] +=
                $" {number}:{json[0]}:{target}{(json.Contains("omitzero") ? "!" : json.Contains("omitempty") ? "?" : "")}";
        }
    }

    /// <summary>
    /// Translates a Go type into the notation of <c>kubernetes-fields.txt</c>, in which a message's API version is in
    /// angle brackets.
    /// </summary>
    private string TypeOf(string path, GoType user, string type)
    {
        switch (type)
        {
            case "[]byte":
                return "bytes";
            case "string" or "bool":
                return type;
            case "int32" or "int64":
                return "int";
            case "float64":
                return "double";
            case ['*', .. var target]:
                return TypeOf(path, user, target) is var inner && inner[0] is '[' or '{' ? inner : "*" + inner;
            case ['[', ']', .. var item]:
                return "[]" + TypeOf(path, user, item).TrimStart('*');
            case ['m', 'a', 'p', '[', .. var rest]:
                return "{}" + TypeOf(path, user, rest.Split(']', 2)[1]).TrimStart('*');
        }

        var (home, name) = type.Split('.') is [var alias, var foreign] ? (user.Imports[alias], foreign) : (path, type);
        if (_ownForms.TryGetValue(name, out var form))
            return form;
        if (Package(home).Types[name] is { Other.Length: > 0 } named)
            return TypeOf(home, named, named.Other);
        Add(home, name);
        return $"<{Package(home).ApiVersion}>{name}";
    }
}
