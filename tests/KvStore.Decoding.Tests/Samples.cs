using System.Formats.Cbor;
using static KvStore.Testing.KubernetesSamples;

namespace KvStore.Decoding.Tests;

/// <summary>Provides a sample Kubernetes object in CBOR, and shorthands for calling the decoder.</summary>
internal static class Samples
{
    /// <summary>
    /// Encodes an object in CBOR as Kubernetes does: text as plain byte strings, and binary data as tagged byte
    /// strings.
    /// </summary>
    public static byte[] Cbor(string kind, string field, string content)
    {
        var writer = new CborWriter(CborConformanceMode.Lax);
        void Texts(params string[] texts) => Array.ForEach(texts, text => writer.WriteByteString(Utf8(text)));
        writer.WriteTag(CborTag.SelfDescribeCbor);
        writer.WriteStartMap(3);
        Texts("kind", kind, "apiVersion", "v1", field);
        writer.WriteStartMap(2);
        Texts("bytes");
        writer.WriteTag(CborTag.Base64StringLaterEncoding);
        Texts(content, "list");
        writer.WriteStartArray(5);
        writer.WriteInt64(-3);
        writer.WriteDouble(1.5);
        writer.WriteBoolean(true);
        writer.WriteNull();
        writer.WriteTextString("é");
        writer.WriteEndArray();
        writer.WriteEndMap();
        writer.WriteEndMap();
        return writer.Encode();
    }

    public static DecodedValue Decode(byte[] value, string key = "/key", bool showSecrets = false) =>
        DecodedValue.Of(Utf8(key), value, showSecrets);

    public static string Printed(this DecodedValue value)
    {
        using var output = new StringWriter();
        value.WriteTo(output);
        return output.ToString();
    }

    public static string[] Changes(DecodedValue before, DecodedValue after) =>
        [
            .. ValueChanges
                .Between(before, after)
                .Select(static change => $"{change.Kind} {change.Path}: {change.Before} > {change.After}"),
        ];
}
