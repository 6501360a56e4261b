using System.Text;
using System.Text.Json;

namespace KvStore.Decoding;

/// <summary>Reads JSON, the usual form of Kubernetes' custom resources.</summary>
internal static class JsonTree
{
    public const string Damaged = "damaged JSON";

    public static Tree Read(ReadOnlySpan<byte> json, DecodingLimits limits, int depth)
    {
        // Allow one extra level, so that DecodingLimits reports deep nesting before the JSON reader does.
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = DecodingLimits.DepthMax + 1 });
        try
        {
            reader.Read();
            var tree = Value(ref reader, limits, depth);
            // This throws if anything but white space follows.
            reader.Read();
            return tree;
        }
        catch (Exception failed) when (failed is JsonException or InvalidOperationException)
        {
            // GetString reports invalid UTF-8 and half a surrogate pair as an invalid operation.
            throw new UndecodableException(Damaged);
        }
    }

    private static Tree Value(ref Utf8JsonReader reader, DecodingLimits limits, int depth)
    {
        limits.Count(depth);
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                var map = TreeMap.Empty();
                while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
                {
                    var name = reader.GetString()!;
                    reader.Read();
                    map.Add(name, Value(ref reader, limits, depth + 1));
                }

                return map;
            case JsonTokenType.StartArray:
                var list = new TreeList([]);
                while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                    list.Items.Add(Value(ref reader, limits, depth + 1));
                return list;
            case JsonTokenType.String:
                return new TreeText(reader.GetString()!);
            default:
                return new TreeLiteral(Encoding.UTF8.GetString(reader.ValueSpan));
        }
    }
}
