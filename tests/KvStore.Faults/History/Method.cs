using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>The calls that the history records, named as in etcd's API or in KvStore's own client.</summary>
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

    /// <summary>One compare-and-swap attempt of the .NET client's <c>UpdateAsync</c>.</summary>
    Update,

    /// <summary>A put with a time to live. The client chooses the lease, so the request has none.</summary>
    ExpiringPut,
    TryLock,

    /// <summary>One observed state of a LocalCopy, the .NET client's cache of a prefix.</summary>
    Copy,
}

internal static class Methods
{
    public static MessageParser RequestParser(this Method method) => ParsersOf(method).Request;

    public static MessageParser ResponseParser(this Method method) => ParsersOf(method).Response;

    private static (MessageParser Request, MessageParser Response) ParsersOf(Method method) =>
        method switch
        {
            Method.Put or Method.ExpiringPut => (PutRequest.Parser, PutResponse.Parser),
            Method.Range or Method.TryLock or Method.Copy => (RangeRequest.Parser, RangeResponse.Parser),
            Method.DeleteRange => (DeleteRangeRequest.Parser, DeleteRangeResponse.Parser),
            Method.Txn or Method.Update => (TxnRequest.Parser, TxnResponse.Parser),
            Method.Compact => (CompactionRequest.Parser, CompactionResponse.Parser),
            Method.LeaseGrant => (LeaseGrantRequest.Parser, LeaseGrantResponse.Parser),
            Method.LeaseKeepAlive => (LeaseKeepAliveRequest.Parser, LeaseKeepAliveResponse.Parser),
            Method.LeaseRevoke => (LeaseRevokeRequest.Parser, LeaseRevokeResponse.Parser),
            Method.Watch => (WatchCreateRequest.Parser, WatchResponse.Parser),
            _ => throw new ArgumentOutOfRangeException(nameof(method)),
        };
}
