namespace KvStore.StateMachine;

/// <summary>
/// Finds out whether the response to a command may contain stored pairs. Such a response can be large, and it is
/// created when the command is applied, too late to refuse the command.
/// </summary>
public static class AnswerSize
{
    public static bool HasPairs(in PutFields put) => put.PreviousWanted;

    public static bool HasPairs(in DeleteRangeFields delete) => delete.PreviousWanted;

    public static bool HasPairs(in TxnFields txn) => HasPairs(txn.Success, 0) || HasPairs(txn.Failure, 0);

    private static bool HasPairs(FieldCursor ops, int depth)
    {
        foreach (var encoded in ops)
        {
            if (OpFields.TryRead(encoded, out var op) && HasPairs(op, depth))
                return true;
        }

        return false;
    }

    private static bool HasPairs(in OpFields op, int depth) =>
        op.Kind switch
        {
            OpKind.Range => true,
            OpKind.Put => PutFields.TryRead(op.Request, out var put) && HasPairs(put),
            OpKind.DeleteRange => DeleteRangeFields.TryRead(op.Request, out var delete) && HasPairs(delete),
            OpKind.Txn => depth < RequestValidator.NestedTxnsMax
                && TxnFields.TryRead(op.Request, out var nested)
                && (HasPairs(nested.Success, depth + 1) || HasPairs(nested.Failure, depth + 1)),
            _ => false,
        };
}
