using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// Estimates how many bytes a transaction writes beyond the size of its request. All are in memory at once, as one
/// store write. Nested transactions can have a hundred thousand operations, and a put with ignore_value rewrites the
/// stored value.
/// </summary>
public static class TxnWrites
{
    /// <summary>
    /// The estimated size of the store records of one put or delete. Its watch event and index record are not counted.
    /// Neither are a value's extra copies in memory; the two omitted overheads are similar.
    /// </summary>
    private const int OperationBytes = 160;

    /// <summary>
    /// The bytes of the larger branch, assuming that each value rewritten by ignore_value has
    /// <paramref name="valueBytes"/>.
    /// </summary>
    public static long BytesAtMost(in TxnFields txn, long valueBytes) => BytesOf(txn, view: null, valueBytes);

    /// <summary>The bytes of the larger branch, with the sizes of rewritten values taken from a view.</summary>
    public static long BytesIn(MvccView view, in TxnFields txn) => BytesOf(txn, view, valueBytes: 0);

    private static long BytesOf(in TxnFields txn, MvccView? view, long valueBytes) =>
        Math.Max(BytesOf(txn.Success, view, valueBytes), BytesOf(txn.Failure, view, valueBytes));

    private static long BytesOf(FieldCursor ops, MvccView? view, long valueBytes)
    {
        long bytes = 0;
        foreach (var encoded in ops)
        {
            if (!OpFields.TryRead(encoded, out var op))
                continue;
            if (op.Kind is OpKind.Put or OpKind.DeleteRange)
                bytes += OperationBytes;
            if (op.Kind == OpKind.Put && PutFields.TryRead(op.Request, out var put) && put.IgnoreValue)
                bytes +=
                    view is not null && view.TryGet(put.Key, Revision.Zero, out var stored)
                        ? stored.StoredBytes
                        : valueBytes;
            else if (op.Kind == OpKind.Txn && TxnFields.TryRead(op.Request, out var nested))
                bytes += BytesOf(nested, view, valueBytes);
        }

        return bytes;
    }
}
