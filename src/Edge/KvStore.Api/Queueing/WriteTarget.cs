using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Reads <see cref="QueuedWrite.KeyHash"/> and <see cref="QueuedWrite.IsRemoval"/> from a request.</summary>
internal readonly record struct WriteTarget(uint KeyHash, bool IsRemoval)
{
    public static WriteTarget Of(CommandKind kind, ReadOnlySpan<byte> request) =>
        kind switch
        {
            CommandKind.Put => Of(OpKind.Put, request),
            CommandKind.DeleteRange => Of(OpKind.DeleteRange, request),
            CommandKind.Txn when TxnFields.TryRead(request, out var txn) => Of(txn),
            CommandKind.LeaseGrant when LeaseGrantFields.TryRead(request, out var grant) => Of(
                grant.Lease,
                isRemoval: false
            ),
            CommandKind.LeaseRevoke => Of(
                new LeaseId(LeaseRevokeRequest.Parser.ParseFrom(request).ID),
                isRemoval: true
            ),
            _ => default,
        };

    private static WriteTarget Of(OpKind kind, ReadOnlySpan<byte> request)
    {
        if (kind == OpKind.Put && PutFields.TryRead(request, out var put))
            return new WriteTarget(Crc32C.Of(put.Key), IsRemoval: false);
        if (kind == OpKind.DeleteRange && DeleteRangeFields.TryRead(request, out var delete))
            return new WriteTarget(Crc32C.Of(delete.Key), IsRemoval: delete.End.IsEmpty);
        return default;
    }

    /// <summary>The locks and elections of etcd's clients change their key with the first operation.</summary>
    private static WriteTarget Of(in TxnFields txn)
    {
        var ops = txn.Success;
        if (!ops.MoveNext() || !OpFields.TryRead(ops.Current, out var op))
            return default;
        var first = Of(op.Kind, op.Request);
        return first with { IsRemoval = first.IsRemoval && txn.SuccessCount == 1 };
    }

    private static WriteTarget Of(LeaseId lease, bool isRemoval) => new((uint)lease.GetHashCode(), isRemoval);
}
