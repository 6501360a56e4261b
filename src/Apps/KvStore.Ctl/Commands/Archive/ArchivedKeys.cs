using Google.Protobuf;
using KvStore.Archive;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>
/// Some keys as they were at an archived moment. It reads the whole base and the changes after it, and keeps only these
/// keys.
/// </summary>
internal static class ArchivedKeys
{
    public static Dictionary<ByteString, KeyValue> Read(ArchiveReplay replay, Func<ReadOnlySpan<byte>, bool> isWanted)
    {
        var keys = new Dictionary<ByteString, KeyValue>();
        replay.Run(
            version =>
            {
                if (!isWanted(version.Key))
                    return;
                var pair = version.ToKeyValue();
                if (version.IsDeletion)
                    keys.Remove(pair.Key);
                else
                    keys[pair.Key] = pair;
            },
            static _ => { }
        );
        return keys;
    }

    public static bool HasPrefix(ReadOnlySpan<byte> key, IReadOnlyList<ByteString> prefixes)
    {
        foreach (var prefix in prefixes)
        {
            if (key.StartsWith(prefix.Span))
                return true;
        }

        return false;
    }

    public static int Compare(ByteString left, ByteString right) => left.Span.SequenceCompareTo(right.Span);

    /// <summary>The values of a flag for prefixes in order, without those that a shorter one covers.</summary>
    public static List<ByteString> Prefixes(ParseResult flags, string flag)
    {
        var prefixes = new List<ByteString>();
        foreach (
            var prefix in flags.GetRequiredValue<string[]>(flag).Order(StringComparer.Ordinal).Select(GoText.ToBytes)
        )
        {
            if (!HasPrefix(prefix.Span, prefixes))
                prefixes.Add(prefix);
        }

        return prefixes;
    }
}
