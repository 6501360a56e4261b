using Google.Protobuf;
using KvStore.Grpc.Client;

namespace KvStore.Client;

/// <summary>
/// A range of keys: one key, all keys with a prefix, or an interval in the order of the keys' bytes. A string or
/// <see cref="KvBytes"/> is converted to a range of one key.
/// </summary>
public readonly record struct KeyRange
{
    private KeyRange(ByteString key, ByteString end)
    {
        Key = key;
        End = end;
    }

    /// <summary>All keys.</summary>
    public static KeyRange All { get; } = new(KeyRanges.FromKey, KeyRanges.FromKey);

    /// <summary>The first key, as in requests.</summary>
    public ByteString Key { get; }

    /// <summary>The end, as in requests: empty for one key, a zero byte for "no end".</summary>
    public ByteString End { get; }

    /// <summary>True for a range of one key.</summary>
    public bool IsOneKey => End.IsEmpty;

    /// <summary>One key.</summary>
    public static implicit operator KeyRange(string key) => One(key);

    /// <summary>One key.</summary>
    public static implicit operator KeyRange(KvBytes key) => One(key);

    /// <summary>One key.</summary>
    public static KeyRange One(KvBytes key) => new(key.ToByteString(), ByteString.Empty);

    /// <summary>All keys that begin with these bytes. An empty prefix means all keys.</summary>
    public static KeyRange Prefix(KvBytes prefix) =>
        prefix.IsEmpty ? All : new KeyRange(prefix.ToByteString(), KeyRanges.PrefixEnd(prefix.Span));

    /// <summary>This key and all larger keys.</summary>
    public static KeyRange From(KvBytes first) =>
        first.IsEmpty ? All : new KeyRange(first.ToByteString(), KeyRanges.FromKey);

    /// <summary>All keys from <paramref name="first"/> to <paramref name="end"/>, without the end itself.</summary>
    /// <exception cref="ArgumentException">The end is empty.</exception>
    public static KeyRange Between(KvBytes first, KvBytes end) =>
        end.IsEmpty
            ? throw new ArgumentException("the end of the interval must not be empty", nameof(end))
            : new KeyRange(first.IsEmpty ? KeyRanges.FromKey : first.ToByteString(), end.ToByteString());

    /// <summary>The range of a request's fields.</summary>
    internal static KeyRange Of(ByteString key, ByteString end) => new(key, end);

    internal bool Overlaps(KeyRange other) => Contains(other.Key) || other.Contains(Key);

    /// <summary>True if the key is in the range.</summary>
    public bool Contains(KvBytes key)
    {
        if (IsOneKey)
            return key.ToByteString().Equals(Key);
        return key.Span.SequenceCompareTo(Key.Span) >= 0
            && (End.Equals(KeyRanges.FromKey) || key.Span.SequenceCompareTo(End.Span) < 0);
    }
}

/// <summary>Special range ends of etcd's API.</summary>
public static class KeyRanges
{
    /// <summary>The range end that means "no end".</summary>
    public static ByteString FromKey => RangeEnds.Open;

    /// <summary>
    /// The range end for all keys with a prefix: the prefix, with its last byte below 255 incremented.
    /// </summary>
    public static ByteString PrefixEnd(ReadOnlySpan<byte> prefix) => RangeEnds.OfPrefix(prefix);

    /// <summary>The next possible key: the same key with an additional zero byte.</summary>
    public static ByteString Behind(ByteString key)
    {
        var next = new byte[key.Length + 1];
        key.CopyTo(next, 0);
        return UnsafeByteOperations.UnsafeWrap(next);
    }
}
