using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// The prefix of a client's keys. Requests belong to the caller, so they are cloned. Without a prefix, messages are not
/// changed.
/// </summary>
internal sealed class KeyPrefix(ByteString bytes) : KeyPrefixing(bytes)
{
    public static KeyPrefix None { get; } = new(ByteString.Empty);

    public KeyPrefix Then(ByteString further) => new(ByteString.CopyFrom(Add(further).Span));

    public RangeRequest Add(RangeRequest request) => IsNone ? request : ChangedCopy(request, AddTo);

    public PutRequest Add(PutRequest request) => IsNone ? request : ChangedCopy(request, AddTo);

    public DeleteRangeRequest Add(DeleteRangeRequest request) => IsNone ? request : ChangedCopy(request, AddTo);

    public TxnRequest Add(TxnRequest request) => IsNone ? request : ChangedCopy(request, AddTo);

    public WatchCreateRequest Add(WatchCreateRequest request) => IsNone ? request.Clone() : ChangedCopy(request, AddTo);

    // Reject a single empty key here: once it is prefixed, the server cannot.
    protected override ByteString ReplaceEmptyKey(bool beginsRange) =>
        beginsRange ? Prefix : throw new GrpcException(StatusCode.InvalidArgument, "etcdserver: key is not provided");

    private static T ChangedCopy<T>(T request, Action<T> change)
        where T : IDeepCloneable<T>
    {
        var own = request.Clone();
        change(own);
        return own;
    }
}
