using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;

namespace KvStore.Decoding;

public enum ValueKind
{
    /// <summary>Unknown, damaged, past a limit, or hidden as a whole.</summary>
    Bytes,

    /// <summary>UTF-8 that is neither a JSON object nor a JSON array.</summary>
    Text,

    /// <summary>JSON or CBOR that is not a Kubernetes object.</summary>
    Json,

    /// <summary>Kubernetes' protobuf, or JSON or CBOR with <c>apiVersion</c> and <c>kind</c>.</summary>
    Kubernetes,

    /// <summary>Encrypted by Kubernetes' API server.</summary>
    Encrypted,
}

/// <summary>
/// A stored value, ready to be shown. Any bytes can be decoded: those that are not understood have the kind
/// <see cref="ValueKind.Bytes"/>. No string from it has a bidirectional mark, or a control character but line breaks
/// and tabs. It is immutable, so any thread may use it.
/// </summary>
public sealed class DecodedValue
{
    /// <summary>A group's name has up to 253 characters, and a version or a kind up to 63.</summary>
    private const int NameLengthMax = 320;

    private readonly byte[] _bytes;

    private DecodedValue(byte[] bytes, ValueKind kind) => (_bytes, Kind) = (bytes, kind);

    public ValueKind Kind { get; }

    /// <summary>Of a Kubernetes object, such as <c>apps/v1</c>.</summary>
    public string? ApiVersion { get; private init; }

    /// <summary>Of a Kubernetes object, such as <c>Deployment</c>.</summary>
    public string? ObjectKind { get; private init; }

    /// <summary>Of an encrypted value, such as <c>aescbc</c> or <c>kms v2</c>.</summary>
    public string? Provider { get; private init; }

    /// <summary>Of an encrypted value: the name of the key or of the KMS plugin.</summary>
    public string? KeyName { get; private init; }

    /// <summary>Why a value that begins like a known format is shown as bytes or text.</summary>
    public string? Problem { get; private init; }

    /// <summary>If true, the caller must not show the stored bytes either.</summary>
    public bool SecretsHidden { get; private init; }

    /// <summary>One line that says what the value is, without its content.</summary>
    public string Summary =>
        Kind switch
        {
            ValueKind.Kubernetes => $"{ApiVersion} {ObjectKind}",
            ValueKind.Encrypted => $"encrypted by {Provider} with key {KeyName}, {Size}",
            ValueKind.Json => $"JSON, {Size}",
            ValueKind.Text => $"text, {Size}{Reason}",
            _ => Size + Reason + (SecretsHidden ? ", hidden: it may be a Secret" : ""),
        };

    /// <summary>All fields, also the managed ones. Null unless the kind is Kubernetes or JSON.</summary>
    internal Tree? Fields { get; private init; }

    internal bool ShowsManagedFields { get; private set; }

    internal ReadOnlySpan<byte> Stored => _bytes;

    private string Size => FormattableString.Invariant($"{_bytes.Length} bytes");

    private string Reason => Problem is null ? "" : $" ({Problem})";

    /// <param name="key">Tells that a damaged value is a Secret. It may be empty.</param>
    /// <param name="value">The whole value.</param>
    /// <param name="showSecrets">Whether the user has asked for the data of Secrets.</param>
    public static DecodedValue Of(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool showSecrets)
    {
        var bytes = value.ToArray();
        if (Encrypted(bytes) is { } encrypted)
            return encrypted;
        var hasSecretKey = !showSecrets && SecretData.IsKeyOfSecret(key);
        string? problem = null;
        try
        {
            if (Read(bytes) is { } tree && Structured(bytes, tree, showSecrets, hasSecretKey) is { } structured)
                return structured;
        }
        catch (UndecodableException failed)
        {
            problem = failed.Message;
        }

        if (!showSecrets && bytes.Length > 0 && (hasSecretKey || SecretData.IsNamedIn(bytes)))
            return new DecodedValue(bytes, ValueKind.Bytes) { Problem = problem, SecretsHidden = true };
        var isText = bytes.Length <= DecodingLimits.ValueBytesMax && Utf8.IsValid(bytes) && !value.Contains((byte)0);
        // Much text begins with a bracket, and was never meant to be JSON.
        return isText
            ? new DecodedValue(bytes, ValueKind.Text)
            {
                Problem = value.StartsWith("{\""u8) || problem != JsonTree.Damaged ? problem : null,
            }
            : new DecodedValue(bytes, ValueKind.Bytes) { Problem = problem };
    }

    /// <summary>As kubectl does, the decoder prints <c>metadata.managedFields</c> only when asked for.</summary>
    public DecodedValue WithManagedFields()
    {
        var copy = (DecodedValue)MemberwiseClone();
        copy.ShowsManagedFields = true;
        return copy;
    }

    /// <summary>What <c>kubectl get -o yaml</c> prints. Null unless the kind is Kubernetes or JSON.</summary>
    public string? ToYaml() => Shown() is { } tree ? YamlText.Of(tree) : null;

    /// <summary>What <c>kubectl get -o json</c> prints. Null unless the kind is Kubernetes or JSON.</summary>
    public string? ToJson() => Shown() is { } tree ? JsonText.Indented(tree) : null;

    /// <summary>
    /// For a larger JSON document: the object, the text, or the bytes in base64. Null if it is encrypted, or hidden as
    /// a whole.
    /// </summary>
    public JsonNode? ToJsonNode() =>
        Kind switch
        {
            ValueKind.Kubernetes or ValueKind.Json => JsonNode.Parse(
                JsonText.Compact(Shown()!),
                documentOptions: new JsonDocumentOptions { MaxDepth = 2 * DecodingLimits.DepthMax }
            ),
            ValueKind.Text => Encoding.UTF8.GetString(_bytes),
            ValueKind.Bytes when !SecretsHidden => Convert.ToBase64String(_bytes),
            _ => null,
        };

    /// <summary>
    /// Whole lines for a terminal, for every kind: YAML, JSON, text, or the summary and a dump of the bytes.
    /// </summary>
    public void WriteTo(TextWriter output)
    {
        switch (Kind)
        {
            case ValueKind.Kubernetes:
                output.Write(ToYaml());
                break;
            case ValueKind.Json:
                output.Write(ToJson());
                break;
            case ValueKind.Text:
                output.Write(
                    TerminalText.Lines(Encoding.UTF8.GetString(_bytes)) + (_bytes is [.., (byte)'\n'] ? "" : "\n")
                );
                break;
            default:
                output.Write($"# {Summary}\n");
                if (Kind == ValueKind.Bytes && !SecretsHidden)
                    TerminalText.Dump(_bytes, output);
                break;
        }
    }

    internal Tree? Shown()
    {
        if (ShowsManagedFields || ManagedFields() is null)
            return Fields;
        var whole = (TreeMap)Fields!;
        var metadata = new TreeMap(new(((TreeMap)whole["metadata"]!).Fields, StringComparer.Ordinal));
        metadata.Fields.Remove("managedFields");
        return new TreeMap(new(whole.Fields, StringComparer.Ordinal) { ["metadata"] = metadata });
    }

    internal Tree? ManagedFields() =>
        Kind == ValueKind.Kubernetes ? (((TreeMap)Fields!)["metadata"] as TreeMap)?["managedFields"] : null;

    /// <summary>The form is <c>k8s:enc:PROVIDER:VERSION:NAME:</c> and the ciphertext.</summary>
    private static DecodedValue? Encrypted(byte[] bytes)
    {
        if (!bytes.AsSpan().StartsWith("k8s:enc:"u8))
            return null;
        var head = Encoding.UTF8.GetString(bytes, 0, Math.Min(bytes.Length, NameLengthMax));
        if (head.Split(':', 6) is not [_, _, var provider, var version, var name, var rest])
            return null;

        return new DecodedValue(bytes, ValueKind.Encrypted)
        {
            Provider = TerminalText.Line(provider == "kms" || version != "v1" ? $"{provider} {version}" : provider),
            KeyName = TerminalText.Line(
                (provider, version) is ("kms", "v2") ? name : WholeName(name, rest, isCertain: provider == "kms")
            ),
        };
    }

    /// <summary>
    /// Only the name of a KMS v2 cannot have colons, and nothing marks the end of another. So it goes on while the
    /// parts look like those of a time, as k3s has them, of a name or of a number. Random ciphertext does that once in
    /// 5,000 values. That of a KMS v1 begins with a length, and never does.
    /// </summary>
    private static string WholeName(string name, string rest, bool isCertain)
    {
        foreach (var part in rest.Split(':').SkipLast(1))
        {
            var isOfTime = name is [.., >= '0' and <= '9'] && part is [>= '0' and <= '9', >= '0' and <= '9', ..];
            var isNumber = part.TrimStart('v') is [_, ..] digits && digits.All(char.IsAsciiDigit);
            var isPlausible = isCertain || isOfTime || isNumber || part.Length >= 4;
            if (!isPlausible || !part.All(IsNameCharacter))
                break;
            name += ":" + part;
        }

        return name;
    }

    private static bool IsNameCharacter(char letter) =>
        char.IsAsciiLetterOrDigit(letter) || letter is '-' or '+' or '.' or '_' or '/';

    private static Tree? Read(byte[] bytes)
    {
        if (bytes.Length > DecodingLimits.ValueBytesMax)
            throw new UndecodableException($"larger than {DecodingLimits.ValueBytesMax >> 20} MiB");
        var limits = new DecodingLimits();
        if (bytes.AsSpan().StartsWith(ProtobufObject.Magic))
            return new ProtobufObject(limits).Read(bytes);
        if (bytes.AsSpan().StartsWith(CborTree.Magic))
            return CborTree.Read(bytes, limits, depth: 1);
        return bytes.AsSpan().TrimStart(" \t\r\n"u8) is [(byte)'{' or (byte)'[', ..]
            ? JsonTree.Read(bytes, limits, depth: 1)
            : null;
    }

    /// <summary>Null if the value must be hidden as a whole.</summary>
    private static DecodedValue? Structured(byte[] bytes, Tree tree, bool showSecrets, bool hasSecretKey)
    {
        DecodingLimits.CheckIndentation(tree);
        if (
            tree is TreeMap map
            && map.TextOf("apiVersion") is { Length: <= NameLengthMax } version
            && map.TextOf("kind") is { Length: <= NameLengthMax } kind
        )
        {
            var isSecret = hasSecretKey || kind is "Secret" or "SecretList";
            var hasHidden = !showSecrets && (isSecret ? SecretData.Hide(map) : SecretData.HideInOther(map));
            return new DecodedValue(bytes, ValueKind.Kubernetes)
            {
                ApiVersion = TerminalText.Line(version),
                ObjectKind = TerminalText.Line(kind),
                SecretsHidden = hasHidden,
                Fields = tree,
            };
        }

        return hasSecretKey
            ? null
            : new DecodedValue(bytes, ValueKind.Json)
            {
                SecretsHidden = !showSecrets && SecretData.HideEmbedded(tree),
                Fields = tree,
            };
    }
}
