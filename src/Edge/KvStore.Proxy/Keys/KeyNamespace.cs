using Google.Protobuf;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;
using KvStore.Protocol.Mvcc;

namespace KvStore.Proxy;

/// <summary>
/// Adds a prefix to the keys of requests ("enter"), and removes it from the keys of answers ("leave").
/// </summary>
internal sealed class KeyNamespace(ByteString prefix)
{
    /// <summary>A zero byte: the smallest key, or "no end" as a range end.</summary>
    public static readonly ByteString Zero = ByteString.CopyFrom(0);

    /// <summary>The range end for a prefix. UTF-8 has no byte 0xFF, so the last byte can be incremented.</summary>
    public static ByteString EndOf(ByteString text) =>
        UnsafeByteOperations.UnsafeWrap((byte[])[.. text.Span[..^1], (byte)(text.Span[^1] + 1)]);

    /// <summary>Adds the namespace prefix to a key. An empty key stays empty, so that the member refuses it.</summary>
    public ByteString Enter(ByteString key) => key.IsEmpty ? key : Prefixed(key);

    public byte[] Enter(string path, byte[] request)
    {
        if (prefix.IsEmpty)
            return request;
        return path switch
        {
            Paths.Range or Paths.RangeStream => Changed(request, RangeRequest.Parser, Enter),
            Paths.Put => Changed(request, PutRequest.Parser, Enter),
            Paths.DeleteRange => Changed(request, DeleteRangeRequest.Parser, Enter),
            Paths.Txn => Changed(request, TxnRequest.Parser, Enter),
            Paths.Lock => Changed(request, LockRequest.Parser, message => message.Name = Prefixed(message.Name)),
            Paths.Unlock => Changed(request, UnlockRequest.Parser, message => message.Key = Enter(message.Key)),
            Paths.Campaign => Changed(request, CampaignRequest.Parser, message =>
                message.Name = Prefixed(message.Name)
            ),
            Paths.Leader or Paths.Observe => Changed(request, LeaderRequest.Parser, message =>
                message.Name = Prefixed(message.Name)
            ),
            Paths.Proclaim => Changed(request, ProclaimRequest.Parser, message => Enter(message.Leader)),
            Paths.Resign => Changed(request, ResignRequest.Parser, message => Enter(message.Leader)),
            _ => request,
        };
    }

    public byte[] Leave(string path, byte[] answer)
    {
        if (prefix.IsEmpty)
            return answer;
        return path switch
        {
            Paths.Range => Changed(answer, RangeResponse.Parser, message => Leave(message.Kvs)),
            Paths.RangeStream => Changed(answer, RangeStreamResponse.Parser, message =>
                Leave(message.RangeResponse?.Kvs)
            ),
            Paths.Put => Changed(answer, PutResponse.Parser, message => Leave(message.PrevKv)),
            Paths.DeleteRange => Changed(answer, DeleteRangeResponse.Parser, message => Leave(message.PrevKvs)),
            Paths.Txn => Changed(answer, TxnResponse.Parser, Leave),
            Paths.LeaseTimeToLive => Changed(answer, LeaseTimeToLiveResponse.Parser, Leave),
            Paths.Lock => Changed(answer, LockResponse.Parser, message => message.Key = Leave(message.Key)),
            Paths.Campaign => Changed(answer, CampaignResponse.Parser, message =>
            {
                message.Leader.Name = Leave(message.Leader.Name);
                message.Leader.Key = Leave(message.Leader.Key);
            }),
            Paths.Leader or Paths.Observe => Changed(answer, LeaderResponse.Parser, message => Leave(message.Kv)),
            _ => answer,
        };
    }

    /// <summary>Adds the namespace prefix to a watch's range. An empty key means the smallest key.</summary>
    public void Enter(WatchCreateRequest watch)
    {
        watch.Key = Prefixed(watch.Key.IsEmpty ? Zero : watch.Key);
        watch.RangeEnd = EnterEnd(watch.RangeEnd);
    }

    public void Leave(WatchResponse response)
    {
        foreach (var change in response.Events)
        {
            Leave(change.Kv);
            Leave(change.PrevKv);
        }
    }

    private static byte[] Changed<T>(byte[] encoded, MessageParser<T> parser, Action<T> change)
        where T : IMessage<T>
    {
        var message = parser.ParseFrom(encoded);
        change(message);
        return message.ToByteArray();
    }

    private ByteString Prefixed(ByteString key) =>
        UnsafeByteOperations.UnsafeWrap((byte[])[.. prefix.Span, .. key.Span]);

    private ByteString EnterEnd(ByteString end) => end == Zero && !prefix.IsEmpty ? EndOf(prefix) : Enter(end);

    private void Enter(RangeRequest range)
    {
        range.Key = Enter(range.Key);
        range.RangeEnd = EnterEnd(range.RangeEnd);
    }

    private void Enter(PutRequest put) => put.Key = Enter(put.Key);

    private void Enter(DeleteRangeRequest delete)
    {
        delete.Key = Enter(delete.Key);
        delete.RangeEnd = EnterEnd(delete.RangeEnd);
    }

    private void Enter(LeaderKey? leader)
    {
        if (leader is null)
            return;
        leader.Name = Prefixed(leader.Name);
        leader.Key = Enter(leader.Key);
    }

    // The protobuf parser bounds this recursion.
    private void Enter(TxnRequest txn)
    {
        foreach (var compare in txn.Compare)
        {
            compare.Key = Enter(compare.Key);
            compare.RangeEnd = EnterEnd(compare.RangeEnd);
        }
        foreach (var operation in txn.Success.Concat(txn.Failure))
        {
            if (operation.RequestRange is { } range)
                Enter(range);
            else if (operation.RequestPut is { } put)
                Enter(put);
            else if (operation.RequestDeleteRange is { } delete)
                Enter(delete);
            else if (operation.RequestTxn is { } inner)
                Enter(inner);
        }
    }

    private ByteString Leave(ByteString key) =>
        prefix.IsEmpty ? key : UnsafeByteOperations.UnsafeWrap(key.Memory[prefix.Length..]);

    private void Leave(KeyValue? pair) => pair?.Key = Leave(pair.Key);

    private void Leave(IEnumerable<KeyValue>? pairs)
    {
        foreach (var pair in pairs ?? [])
            Leave(pair);
    }

    private void Leave(TxnResponse txn)
    {
        foreach (var result in txn.Responses)
        {
            Leave(result.ResponseRange?.Kvs);
            Leave(result.ResponsePut?.PrevKv);
            Leave(result.ResponseDeleteRange?.PrevKvs);
            if (result.ResponseTxn is { } inner)
                Leave(inner);
        }
    }

    // Drops the lease's keys that belong to other namespaces.
    private void Leave(LeaseTimeToLiveResponse lease)
    {
        var own = lease.Keys.Where(key => key.Span.StartsWith(prefix.Span)).Select(key => Leave(key)).ToList();
        lease.Keys.Clear();
        lease.Keys.AddRange(own);
    }
}
