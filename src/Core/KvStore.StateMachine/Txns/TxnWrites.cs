using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// What a transaction writes beyond the bytes of its request. All of it is in memory at once, because it is one write
/// to the store. Nested transactions can have a hundred thousand operations, and a put with ignore_value writes the
/// stored value again.
/// </summary>
public static class TxnWrites
{
    /// <summary>
    /// The rows of one put or delete. Its event and its version take about as much as the further copies of a value.
    /// </summary>
    private const int OperationBytes = 160;

    /// <summary>The larger of the branches, if each stored value has <paramref name="valueBytes"/>.</summary>
    public static long BytesAtMost(in TxnFields txn, long valueBytes) => BytesOf(txn, view: null, valueBytes);

    /// <summary>The larger of the branches, with the values of a view.</summary>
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
