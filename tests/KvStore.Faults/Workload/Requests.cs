using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>The shapes of request that all clients can send and that the checker understands.</summary>
internal static class Requests
{
    /// <summary>Selects all keys when used as both the key and the range end.</summary>
    public const string All = "\0";

    public static PutRequest Put(long call, string key, long lease = 0, int paddingBytes = 0) =>
        new()
        {
            Key = Bytes(key),
            Value = Keys.ValueOf(call, paddingBytes),
            Lease = lease,
            PrevKv = true,
        };

    /// <param name="key">A key, a prefix that ends with a slash, or <see cref="All"/>.</param>
    /// <param name="revision">Zero for the current one.</param>
    /// <param name="isSerializable">Whether the member may answer alone.</param>
    public static RangeRequest Range(string key, long revision = 0, bool isSerializable = false) =>
        new()
        {
            Key = Bytes(key),
            RangeEnd = EndOf(key),
            Revision = revision,
            Serializable = isSerializable,
        };

    public static DeleteRangeRequest Delete(string key) => new() { Key = Bytes(key), PrevKv = true };

    public static TxnRequest PutIfModifiedAt(long call, string key, long revision) =>
        PutIf(
            new Compare
            {
                Key = Bytes(key),
                Target = Compare.Types.CompareTarget.Mod,
                ModRevision = revision,
            },
            call,
            key
        );

    public static TxnRequest PutUnderLock(long call, string key, string lockKey, long fence) =>
        PutIf(
            new Compare
            {
                Key = Bytes(lockKey),
                Target = Compare.Types.CompareTarget.Create,
                CreateRevision = fence,
            },
            call,
            key
        );

    /// <summary>Builds a watch request. The key may be a prefix or all keys, as for <see cref="Range"/>.</summary>
    public static WatchCreateRequest Watch(string key, long from, bool withPrevious) =>
        new()
        {
            Key = Bytes(key),
            RangeEnd = EndOf(key),
            StartRevision = from,
            PrevKv = withPrevious,
            ProgressNotify = true,
        };

    private static TxnRequest PutIf(Compare comparison, long call, string key) =>
        new()
        {
            Compare = { comparison },
            Success = { new RequestOp { RequestPut = Put(call, key) } },
            Failure = { new RequestOp { RequestRange = Range(key) } },
        };

    private static ByteString EndOf(string key) =>
        Bytes(
            key == All ? All
            : key.EndsWith('/') ? Keys.EndOf(key)
            : ""
        );

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
