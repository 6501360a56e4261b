using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>The calls that the history records, named as in etcd's API.</summary>
internal enum Method
{
    None,
    Put,
    Range,
    DeleteRange,
    Txn,
    Compact,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    Watch,
}

internal static class Methods
{
    public static MessageParser RequestParser(this Method method) => ParsersOf(method).Request;

    public static MessageParser ResponseParser(this Method method) => ParsersOf(method).Response;

    private static (MessageParser Request, MessageParser Response) ParsersOf(Method method) =>
        method switch
        {
            Method.Put => (PutRequest.Parser, PutResponse.Parser),
            Method.Range => (RangeRequest.Parser, RangeResponse.Parser),
            Method.DeleteRange => (DeleteRangeRequest.Parser, DeleteRangeResponse.Parser),
            Method.Txn => (TxnRequest.Parser, TxnResponse.Parser),
            Method.Compact => (CompactionRequest.Parser, CompactionResponse.Parser),
            Method.LeaseGrant => (LeaseGrantRequest.Parser, LeaseGrantResponse.Parser),
            Method.LeaseKeepAlive => (LeaseKeepAliveRequest.Parser, LeaseKeepAliveResponse.Parser),
            Method.LeaseRevoke => (LeaseRevokeRequest.Parser, LeaseRevokeResponse.Parser),
            Method.Watch => (WatchCreateRequest.Parser, WatchResponse.Parser),
            _ => throw new ArgumentOutOfRangeException(nameof(method)),
        };
}
