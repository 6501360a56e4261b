using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Estimates the work of a command, as a number of bytes that would take as long to replicate.</summary>
public static class WriteCost
{
    /// <summary>With this, small and large puts reach about the same cost a second on the same processors.</summary>
    private const int EntryBytes = 512;

    /// <summary>Deleting or reading a key of a range takes about an eighth of the work of a small put.</summary>
    private const int KeyBytes = EntryBytes / 8;

    /// <summary>
    /// The ranges of a command count at most as much as a large value. A command waits until the other clients have
    /// had its cost, so the deletion of millions of keys would otherwise time out beside them.
    /// </summary>
    private const long RangeBytesMax = 1 << 20;

    public static long OfEntry(int commandBytes) => EntryBytes + commandBytes;

    /// <summary>The further cost of the keys in the ranges that a request deletes, reads or compares.</summary>
    public static long OfRanges(IKvNode node, CommandKind kind, ReadOnlySpan<byte> request)
    {
        var keys = kind switch
        {
            CommandKind.DeleteRange => KeysOf(node, OpKind.DeleteRange, request),
            CommandKind.Txn => KeysOf(node, OpKind.Txn, request),
            _ => 0,
        };
        return Math.Min(keys * KeyBytes, RangeBytesMax);
    }

    private static long KeysOf(IKvNode node, OpKind kind, ReadOnlySpan<byte> request) =>
        kind switch
        {
            OpKind.DeleteRange when DeleteRangeFields.TryRead(request, out var op) => KeysIn(node, op.Key, op.End),
            OpKind.Range when RangeFields.TryRead(request, out var op) => KeysIn(node, op.Key, op.End),
            OpKind.Txn when TxnFields.TryRead(request, out var txn) => KeysOf(node, txn),
            _ => 0,
        };

    private static long KeysOf(IKvNode node, in TxnFields txn)
    {
        var keys = Math.Max(KeysOf(node, txn.Success), KeysOf(node, txn.Failure));
        foreach (var encoded in txn.Compares)
        {
            if (CompareFields.TryRead(encoded, out var compare))
                keys += KeysIn(node, compare.Key, compare.End);
        }

        return keys;
    }

    private static long KeysOf(IKvNode node, FieldCursor branch)
    {
        long keys = 0;
        foreach (var encoded in branch)
        {
            if (OpFields.TryRead(encoded, out var op))
                keys += KeysOf(node, op.Kind, op.Request);
        }

        return keys;
    }

    private static long KeysIn(IKvNode node, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        if (end.IsEmpty)
            return 0;
        using var view = node.OpenView();
        return view.Measure(key, end).Keys;
    }
}
