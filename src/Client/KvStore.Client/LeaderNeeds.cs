using Google.Protobuf;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;
using KvStore.Protocol.Memberships;
using KvStore.Protocol.Tops;

namespace KvStore.Client;

/// <summary>
/// Decides which calls carry the header `hasleader`. A member without a leader refuses such a call before it does
/// anything, so even a write can then be sent to another member (ADR 0042).
/// </summary>
internal static class LeaderNeeds
{
    public static bool RequiresLeader(IMessage request) =>
        request switch
        {
            RangeRequest range => !range.Serializable,
            TxnRequest txn => !IsSerializable(txn),
            MemberListRequest list => list.Linearizable,
            // Operators need these calls most when there is no leader.
            StatusRequest or HashKVRequest or DefragmentRequest or SnapshotRequest or TopRequest or ProgressRequest =>
                false,
            // A member can end these waits with "no leader" after it has written their key. The header would make that
            // error look like a refusal.
            LockRequest or CampaignRequest => false,
            _ => true,
        };

    /// <summary>
    /// Whether the caller asked for serializable reads only. Servers also answer a transaction without operations from
    /// their own data, but its caller has not agreed to a stale answer.
    /// </summary>
    private static bool IsSerializable(TxnRequest txn) =>
        txn.Success.Count + txn.Failure.Count > 0
        && txn.Success.Concat(txn.Failure).All(static operation => operation.RequestRange is { Serializable: true });
}
