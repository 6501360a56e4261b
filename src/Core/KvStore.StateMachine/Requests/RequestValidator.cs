using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Checks requests before they reach raft, as etcd does (server/etcdserver/api/v3rpc). Pure, without state; any thread.
/// These checks only give the client etcd's errors. The state machine itself checks everything that could affect its
/// state.
/// </summary>
public static class RequestValidator
{
    /// <summary>
    /// The maximum depth of nested transactions. The maximum number of operations also limits the depth, but it is an
    /// option of each member, while the stack size of the Apply thread is fixed. Real clients need two or three levels.
    /// </summary>
    public const int NestedTxnsMax = 64;

    public static EtcdError? Check(in RangeFields range)
    {
        if (range.Key.IsEmpty)
            return EtcdErrors.EmptyKey;
        if (range.SortOrder is < SortOrders.None or > SortOrders.Descend)
            return EtcdErrors.InvalidSortOption;
        if (range.SortTarget is < SortTargets.Key or > SortTargets.Value)
            return EtcdErrors.InvalidSortOption;
        return null;
    }

    /// <summary>Checks a range for RangeStream, which does not support sorting and filters.</summary>
    public static EtcdError? CheckStream(in RangeFields range)
    {
        if (Check(range) is { } error)
            return error;
        if (!RangeEvaluator.IsKeyOrder(range))
            return EtcdErrors.RangeStreamSortOrder;
        return range.HasRevisionFilters ? EtcdErrors.RangeStreamFilters : null;
    }

    public static EtcdError? Check(in PutFields put)
    {
        if (put.Key.IsEmpty)
            return EtcdErrors.EmptyKey;
        if (put.IgnoreValue && !put.Value.IsEmpty)
            return EtcdErrors.ValueProvided;
        if (put.IgnoreLease && !put.Lease.IsNone)
            return EtcdErrors.LeaseProvided;
        return null;
    }

    public static EtcdError? Check(in DeleteRangeFields delete) => delete.Key.IsEmpty ? EtcdErrors.EmptyKey : null;

    /// <summary>
    /// Checks the structure of a transaction first, and then whether its puts and deletes overlap, in etcd's order.
    /// </summary>
    /// <param name="txn">The transaction. Its own fields are valid; nested messages are checked here.</param>
    /// <param name="opsMax">
    /// The maximum number of operations in any of the three lists, along any path of nested transactions
    /// (--max-txn-ops).
    /// </param>
    public static EtcdError? Check(in TxnFields txn, int opsMax) =>
        CheckShape(txn, opsMax, 0) ?? TxnOverlaps.Check(txn);

    /// <summary>A TTL that is too small is not an error: it is raised later (<see cref="LeaseRules"/>).</summary>
    public static EtcdError? Check(in LeaseGrantFields grant) =>
        grant.TtlSeconds > LeaseRules.TtlSecondsMax ? EtcdErrors.LeaseTtlTooLarge : null;

    /// <summary>Refuses an unknown action with "unknown method" and code Unknown, as etcd does.</summary>
    public static EtcdError? CheckAlarmAction(int action) => action is >= 0 and <= 2 ? null : EtcdErrors.UnknownMethod;

    /// <summary>
    /// Refuses an unknown alarm kind, which may belong to a later version. In etcd, raising one stops all members
    /// (M21).
    /// </summary>
    public static EtcdError? CheckAlarmKind(int kind) =>
        Enum.IsDefined((AlarmKind)kind) ? null : EtcdErrors.InvalidAlarm;

    private static EtcdError? CheckShape(in TxnFields txn, int opsMax, int depth)
    {
        var ops = Math.Max(txn.CompareCount, Math.Max(txn.SuccessCount, txn.FailureCount));
        if (ops > opsMax || depth > NestedTxnsMax)
            return EtcdErrors.TooManyOps;
        foreach (var encoded in txn.Compares)
        {
            if (!CompareFields.TryRead(encoded, out var compare))
                return EtcdErrors.MalformedRequest;
            if (compare.Key.IsEmpty)
                return EtcdErrors.EmptyKey;
        }

        return CheckOps(txn.Success, opsMax - ops, depth) ?? CheckOps(txn.Failure, opsMax - ops, depth);
    }

    private static EtcdError? CheckOps(FieldCursor ops, int opsLeft, int depth)
    {
        foreach (var encoded in ops)
        {
            if (!OpFields.TryRead(encoded, out var op))
                return EtcdErrors.MalformedRequest;
            if (CheckOp(op, opsLeft, depth) is { } error)
                return error;
        }

        return null;
    }

    private static EtcdError? CheckOp(in OpFields op, int opsLeft, int depth)
    {
        switch (op.Kind)
        {
            case OpKind.Range:
                return RangeFields.TryRead(op.Request, out var range) ? Check(range) : EtcdErrors.MalformedRequest;
            case OpKind.Put:
                return PutFields.TryRead(op.Request, out var put) ? Check(put) : EtcdErrors.MalformedRequest;
            case OpKind.DeleteRange:
                return DeleteRangeFields.TryRead(op.Request, out var delete)
                    ? Check(delete)
                    : EtcdErrors.MalformedRequest;
            case OpKind.Txn:
                return TxnFields.TryRead(op.Request, out var nested)
                    ? CheckShape(nested, opsLeft, depth + 1)
                    : EtcdErrors.MalformedRequest;
            default:
                return EtcdErrors.KeyNotFound;
        }
    }
}

/// <summary>
/// Decides how a transaction is processed. As in etcd, only the operations at the top level of both branches count.
/// </summary>
public static class TxnClassification
{
    /// <summary>
    /// True if every operation is a range. Such a transaction is not written to the log. A nested transaction counts as
    /// a write, even if it only reads.
    /// </summary>
    public static bool IsReadOnly(in TxnFields txn) => AllRanges(txn.Success, false) && AllRanges(txn.Failure, false);

    /// <summary>
    /// True if every operation is a serializable range. Such a transaction is answered from local state, without a
    /// quorum.
    /// </summary>
    public static bool IsSerializable(in TxnFields txn) => AllRanges(txn.Success, true) && AllRanges(txn.Failure, true);

    private static bool AllRanges(FieldCursor ops, bool serializable)
    {
        foreach (var encoded in ops)
        {
            if (!OpFields.TryRead(encoded, out var op) || op.Kind != OpKind.Range)
                return false;
            if (serializable && !(RangeFields.TryRead(op.Request, out var range) && range.Serializable))
                return false;
        }

        return true;
    }
}
