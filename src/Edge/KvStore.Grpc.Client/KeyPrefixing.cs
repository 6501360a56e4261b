using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Grpc.Client;

/// <summary>
/// Adds a prefix to every key in a request, and removes it from every key in an answer. Messages are changed in place.
/// A subclass decides what becomes of an empty key.
/// </summary>
internal abstract class KeyPrefixing(ByteString prefix)
{
    protected ByteString Prefix => prefix;

    protected bool IsNone => prefix.IsEmpty;

    public ByteString Add(ByteString key) =>
        IsNone ? key : UnsafeByteOperations.UnsafeWrap((byte[])[.. prefix.Span, .. key.Span]);

    public ByteString Strip(ByteString key) =>
        IsNone || !key.Span.StartsWith(prefix.Span)
            ? key
            : UnsafeByteOperations.UnsafeWrap(key.Memory[prefix.Length..]);

    public RangeResponse Strip(RangeResponse answer)
    {
        StripAll(answer.Kvs);
        return answer;
    }

    public PutResponse Strip(PutResponse answer)
    {
        Strip(answer.PrevKv);
        return answer;
    }

    public DeleteRangeResponse Strip(DeleteRangeResponse answer)
    {
        StripAll(answer.PrevKvs);
        return answer;
    }

    public TxnResponse Strip(TxnResponse answer)
    {
        foreach (var part in IsNone ? [] : answer.Responses)
        {
            switch (part.ResponseCase)
            {
                case ResponseOp.ResponseOneofCase.ResponseRange:
                    Strip(part.ResponseRange);
                    break;
                case ResponseOp.ResponseOneofCase.ResponsePut:
                    Strip(part.ResponsePut);
                    break;
                case ResponseOp.ResponseOneofCase.ResponseDeleteRange:
                    Strip(part.ResponseDeleteRange);
                    break;
                case ResponseOp.ResponseOneofCase.ResponseTxn:
                    Strip(part.ResponseTxn);
                    break;
            }
        }

        return answer;
    }

    public WatchResponse Strip(WatchResponse answer)
    {
        foreach (var change in IsNone ? [] : answer.Events)
        {
            Strip(change.Kv);
            Strip(change.PrevKv);
        }

        return answer;
    }

    public void StripAll(IEnumerable<KeyValue> kvs)
    {
        foreach (var kv in IsNone ? [] : kvs)
            Strip(kv);
    }

    public void Strip(KeyValue? kv)
    {
        if (kv is not null && !IsNone)
            kv.Key = Strip(kv.Key);
    }

    /// <summary>What a request gets in place of an empty key.</summary>
    protected abstract ByteString ReplaceEmptyKey(bool beginsRange);

    protected void AddTo(RangeRequest range) => (range.Key, range.RangeEnd) = Interval(range.Key, range.RangeEnd);

    protected void AddTo(PutRequest put) => put.Key = Interval(put.Key, ByteString.Empty).Key;

    protected void AddTo(DeleteRangeRequest delete) =>
        (delete.Key, delete.RangeEnd) = Interval(delete.Key, delete.RangeEnd);

    protected void AddTo(WatchCreateRequest watch) => (watch.Key, watch.RangeEnd) = Interval(watch.Key, watch.RangeEnd);

    // For a request from the network, the protobuf parser bounds this recursion.
    protected void AddTo(TxnRequest txn)
    {
        foreach (var compare in txn.Compare)
            (compare.Key, compare.RangeEnd) = Interval(compare.Key, compare.RangeEnd);
        foreach (var operation in txn.Success.Concat(txn.Failure))
        {
            if (operation.RequestRange is { } range)
                AddTo(range);
            else if (operation.RequestPut is { } put)
                AddTo(put);
            else if (operation.RequestDeleteRange is { } delete)
                AddTo(delete);
            else if (operation.RequestTxn is { } inner)
                AddTo(inner);
        }
    }

    // An open-ended range must stop at the prefix's end, because later keys belong to others.
    private (ByteString Key, ByteString End) Interval(ByteString key, ByteString end)
    {
        var start = key.IsEmpty ? ReplaceEmptyKey(beginsRange: !end.IsEmpty) : Add(key);
        if (end.IsEmpty)
            return (start, end);
        return (start, end == RangeEnds.Open ? RangeEnds.OfPrefix(prefix.Span) : Add(end));
    }
}
