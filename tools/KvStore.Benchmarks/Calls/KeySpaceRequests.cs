using Google.Protobuf;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>The parts of requests that come from a key space.</summary>
internal static class KeySpaceRequests
{
    public static ByteString Start(this KeySpace keys) => ByteString.CopyFromUtf8(keys.Prefix);

    public static ByteString AnyKey(this KeySpace keys) => keys.Key(Random.Shared.NextInt64(keys.Count));

    public static RangeRequest ListRequest(this KeySpace keys) => new() { Key = keys.Start(), RangeEnd = keys.End };

    /// <summary>A new random value. Any thread may ask for one.</summary>
    public static ByteString NewValue(this KeySpace keys) => keys.Value(new((ulong)Random.Shared.NextInt64()));
}
