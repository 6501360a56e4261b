using System.Formats.Cbor;
using System.Text;

namespace KvStore.Decoding;

/// <summary>
/// Reads CBOR (RFC 8949) as Kubernetes writes it: a byte string is text, unless its tag says that JSON has it in
/// base64. Anything that JSON cannot hold counts as damage.
/// </summary>
internal static class CborTree
{
    /// <summary>The reader allows more than <see cref="DecodingLimits"/>, whose refusal names the cause.</summary>
    private static readonly CborReaderOptions _options = new()
    {
        ConformanceMode = CborConformanceMode.Lax,
        MaxDepth = DecodingLimits.DepthMax + 1,
    };

    /// <summary>The tag 55799, "self-described CBOR".</summary>
    public static ReadOnlySpan<byte> Magic => [0xD9, 0xD9, 0xF7];

    public static Tree Read(ReadOnlyMemory<byte> cbor, DecodingLimits limits, int depth)
    {
        var reader = new CborReader(cbor[Magic.Length..], _options);
        try
        {
            var tree = Value(reader, limits, depth);
            return reader.BytesRemaining == 0 ? tree : throw Damaged();
        }
        catch (Exception failed) when (failed is CborContentException or InvalidOperationException or OverflowException)
        {
            throw Damaged();
        }
    }

    private static Tree Value(CborReader reader, DecodingLimits limits, int depth)
    {
        limits.Count(depth);
        switch (reader.PeekState())
        {
            case CborReaderState.StartMap:
                var map = TreeMap.Empty();
                reader.ReadStartMap();
                while (reader.PeekState() != CborReaderState.EndMap)
                    map.Add(Text(reader), Value(reader, limits, depth + 1));
                reader.ReadEndMap();
                return map;
            case CborReaderState.StartArray:
                var list = new TreeList([]);
                reader.ReadStartArray();
                while (reader.PeekState() != CborReaderState.EndArray)
                    list.Items.Add(Value(reader, limits, depth + 1));
                reader.ReadEndArray();
                return list;
            case CborReaderState.Null:
                reader.ReadNull();
                return TreeLiteral.Null;
            default:
                return Scalar(reader);
        }
    }

    private static Tree Scalar(CborReader reader) =>
        reader.PeekState() switch
        {
            CborReaderState.Boolean => TreeLiteral.Of(reader.ReadBoolean()),
            CborReaderState.UnsignedInteger => TreeLiteral.Of(reader.ReadUInt64()),
            CborReaderState.NegativeInteger => TreeLiteral.Of(
                -1 - (Int128)reader.ReadCborNegativeIntegerRepresentation()
            ),
            CborReaderState.HalfPrecisionFloat
            or CborReaderState.SinglePrecisionFloat
            or CborReaderState.DoublePrecisionFloat => reader.ReadDouble() is var number && double.IsFinite(number)
                ? new TreeLiteral(GoForms.JsonNumber(number))
                : throw Damaged(),
            CborReaderState.Tag => reader.ReadTag() == CborTag.Base64StringLaterEncoding
                ? new TreeText(Convert.ToBase64String(reader.ReadByteString()))
                : throw Damaged(),
            _ => new TreeText(Text(reader)),
        };

    private static string Text(CborReader reader) =>
        reader.PeekState() is CborReaderState.ByteString or CborReaderState.StartIndefiniteLengthByteString
            ? Encoding.UTF8.GetString(reader.ReadByteString())
            : reader.ReadTextString();

    private static UndecodableException Damaged() => new("damaged CBOR");
}
