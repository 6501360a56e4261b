using Google.Protobuf;

namespace KvStore.Grpc.Client;

/// <summary>The ends of key ranges in etcd's API.</summary>
internal static class RangeEnds
{
    /// <summary>A zero byte, which means "no end".</summary>
    public static ByteString Open { get; } = ByteString.CopyFrom(0);

    /// <summary>The end of all keys with a prefix: the prefix, with its last byte below 255 incremented.</summary>
    public static ByteString OfPrefix(ReadOnlySpan<byte> prefix)
    {
        var end = prefix.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
            return Open;
        end[^1]++;
        return UnsafeByteOperations.UnsafeWrap(end);
    }
}
