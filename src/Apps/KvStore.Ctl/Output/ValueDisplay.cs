using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Google.Protobuf;
using KvStore.Decoding;

namespace KvStore.Ctl;

/// <summary>
/// The flags of `--decode`, and the forms in which all commands print decoded values and their changes.
/// </summary>
internal sealed class ValueDisplay
{
    private const string Indent = "    ";

    private bool _showsSecrets;
    private bool _showsManagedFields;

    private static Flag<bool> ShowManagedFieldsFlag =>
        Flag.Boolean("--show-managed-fields", "Show metadata.managedFields of decoded objects");
    private static Flag<bool> ShowSecretsFlag => Flag.Boolean("--show-secrets", "Show the data of decoded Secrets");

    /// <summary>Takes the <see cref="DetailFlags"/> from `line`, and the output format from `call`.</summary>
    public ValueDisplay(ParseResult line, Invocation call)
    {
        _showsSecrets = line.Value(ShowSecretsFlag);
        _showsManagedFields = line.Value(ShowManagedFieldsFlag);
        var format = call.Value(GlobalFlags.WriteOut);
        if (format is not ("simple" or "json") || call.Value(GlobalFlags.Hex))
            throw CtlException.BadArguments(
                "decoded values need `--write-out=simple` or `--write-out=json`, without `--hex`"
            );
        IsJson = format == "json";
    }

    public bool IsJson { get; }

    private static Flag<bool> DecodeFlag =>
        Flag.Boolean("--decode", "Show Kubernetes' objects as kubectl does, and other values as safe text");

    public static Flag[] Flags => [DecodeFlag, .. DetailFlags];

    public static Flag[] DetailFlags => [ShowManagedFieldsFlag, ShowSecretsFlag];

    /// <summary>The display that the flags ask for. Null without `--decode`.</summary>
    public static ValueDisplay? Of(ParseResult line, Invocation call)
    {
        if (line.Value(DecodeFlag))
            return new ValueDisplay(line, call);
        return line.Value(ShowSecretsFlag) || line.Value(ShowManagedFieldsFlag)
            ? throw CtlException.BadArguments("--show-secrets and --show-managed-fields need --decode")
            : null;
    }

    /// <summary>A copy that also applies the flags of one interactive `watch` line.</summary>
    public ValueDisplay With(ParseResult line)
    {
        var copy = (ValueDisplay)MemberwiseClone();
        copy._showsSecrets |= line.Value(ShowSecretsFlag);
        copy._showsManagedFields |= line.Value(ShowManagedFieldsFlag);
        return copy;
    }

    public DecodedValue Decode(ByteString key, ByteString value)
    {
        var decoded = DecodedValue.Of(key.Span, value.Span, _showsSecrets);
        return _showsManagedFields ? decoded.WithManagedFields() : decoded;
    }

    /// <summary>The value's lines, one char per byte.</summary>
    public static string Text(DecodedValue value)
    {
        using var text = new StringWriter();
        value.WriteTo(text);
        return GoText.Of(text.ToString());
    }

    /// <summary>
    /// Prints the changes between two values, or the whole value if one is null. Lines are indented, so none looks like
    /// a heading.
    /// </summary>
    public static void WriteDetails(TextWriter output, DecodedValue? before, DecodedValue? after)
    {
        if (before is null || after is null)
        {
            var text = (before ?? after) is { } only ? Text(only) : "";
            output.Write(
                text.Length == 0
                    ? ""
                    : Indent + text[..^1].Replace("\n", "\n" + Indent, StringComparison.Ordinal) + "\n"
            );
            return;
        }

        var changes = ValueChanges.Between(before, after);
        foreach (var change in changes)
        {
            output.Write(
                GoText.Of(
                    Indent
                        + change switch
                        {
                            { Kind: ChangeKind.Added } => $"+ {change.Path}: {change.After}\n",
                            { Kind: ChangeKind.Removed } => $"- {change.Path}: {change.Before}\n",
                            { After: null } => $"~ {change.Path}\n",
                            _ => $"~ {change.Path}: {change.Before} -> {change.After}\n",
                        }
                )
            );
        }

        output.Write(changes.Count == 0 ? Indent + "the same value\n" : "");
    }

    /// <summary>Adds the key as text, or in base64 if it is not UTF-8.</summary>
    public static void AddKey(JsonObject json, ByteString key)
    {
        json.Remove("key");
        if (Utf8.IsValid(key.Span))
            json["key"] = key.ToStringUtf8();
        else
            json["key_base64"] = key.ToBase64();
    }

    /// <summary>
    /// Sets the JSON object's `value` to the decoded value, and adds its format and summary. This replaces the stored
    /// bytes, which may contain a Secret.
    /// </summary>
    public static void AddValue(JsonObject json, DecodedValue value)
    {
        json["format"] = value.Kind switch
        {
            ValueKind.Kubernetes => "kubernetes",
            ValueKind.Json => "json",
            ValueKind.Text => "text",
            ValueKind.Encrypted => "encrypted",
            _ => "bytes",
        };
        json["summary"] = value.Summary;
        if (value.SecretsHidden)
            json["hidden"] = true;
        json["value"] = value.ToJsonNode();
    }

    public static void AddChanges(JsonObject json, DecodedValue before, DecodedValue after) =>
        json["changes"] = new JsonArray([
            .. ValueChanges
                .Between(before, after)
                .Select(static change => new JsonObject
                {
                    ["change"] = change.Kind switch
                    {
                        ChangeKind.Added => "added",
                        ChangeKind.Removed => "removed",
                        _ => "changed",
                    },
                    ["path"] = change.Path,
                    ["before"] = change.Before,
                    ["after"] = change.After,
                }),
        ]);

    /// <summary>
    /// Writes JSON as one ASCII line. The default encoder would also escape quotes and angle brackets as numbers, which
    /// is hard to read.
    /// </summary>
    public static void WriteJson(TextWriter output, JsonObject json)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (
            var writer = new Utf8JsonWriter(
                bytes,
                new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
            )
        )
            json.WriteTo(writer);
        var line = new StringBuilder(bytes.WrittenCount + 1);
        foreach (var character in Encoding.UTF8.GetString(bytes.WrittenSpan))
        {
            if (character <= '~')
                line.Append(character);
            else
                line.Append(CultureInfo.InvariantCulture, $"\\u{(int)character:X4}");
        }

        output.Write(line.Append('\n').ToString());
    }
}
