using Google.Protobuf;

namespace KvStore.Ctl;

/// <summary>Recognizes keys that a prefix matches only because its last separator was forgotten.</summary>
internal static class PrefixNeighbours
{
    /// <summary>What divides the parts of a key. The first of these that a key contains counts for that key.</summary>
    public static ReadOnlySpan<byte> Separators => "/:."u8;

    /// <summary>Why a key with this prefix is probably not meant, or null.</summary>
    public static string? DoubtAbout(ByteString prefix, ByteString key)
    {
        if (!IsOfNeighbour(prefix.Span, key.Span))
            return null;
        var quoted = GoText.Quote(GoText.OfBytes(prefix));
        return $"the prefix {quoted} also matches longer names; end it with its separator, such as a slash";
    }

    /// <summary>Whether the prefix ends within a part of the key, as /team1 does in /team10/colour.</summary>
    private static bool IsOfNeighbour(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> key)
    {
        var rest = key[prefix.Length..];
        if (prefix.IsEmpty || rest.IsEmpty || SeparatorOf(key) is not { } separator)
            return false;
        var last = prefix[^1];
        if (Separators.Contains(last) || rest[0] == separator)
            return false;
        // A prefix such as /flags/beta- selects keys of one folder on purpose.
        return rest.Contains(separator) || char.IsAsciiLetterOrDigit((char)last);
    }

    private static byte? SeparatorOf(ReadOnlySpan<byte> key)
    {
        foreach (var separator in Separators)
        {
            if (key.Contains(separator))
                return separator;
        }

        return null;
    }
}
