namespace KvStore.StateMachine;

/// <summary>
/// The space quota of a member's store, and the space that a request needs, by etcd's rules. The member that receives a
/// request checks this before the proposal. The size of the store differs between members, so the state machine must
/// not use it. It uses the NOSPACE alarm instead, which the refusing member raises through the log (M18).
/// </summary>
public readonly record struct Quota
{
    /// <summary>2 GiB: etcd's default.</summary>
    public const long DefaultBytes = 2L * 1024 * 1024 * 1024;

    public const long LeaseGrantCostBytes = 64;

    private const long PutOverheadBytes = 256;

    private readonly long _limitBytes;

    private Quota(long limitBytes) => _limitBytes = limitBytes;

    /// <summary>
    /// Reads --quota-backend-bytes. Zero means the default. A negative number disables the quota and is reported
    /// unchanged.
    /// </summary>
    public static Quota Of(long configuredBytes) => new(configuredBytes == 0 ? DefaultBytes : configuredBytes);

    public bool IsOff => _limitBytes < 0;

    public long LimitBytes => _limitBytes;

    public bool IsAbove(Quota other) => !other.IsOff && (IsOff || _limitBytes > other._limitBytes);

    /// <summary>
    /// True if a request of this cost still fits the quota; a cost of zero always does. <paramref name="usedBytes"/> is
    /// the reported database size.
    /// </summary>
    public bool Allows(long usedBytes, long costBytes) =>
        IsOff || costBytes == 0 || usedBytes + costBytes < _limitBytes;

    public static long CostOf(in PutFields put) => PutOverheadBytes + put.Key.Length + put.Value.Length;

    /// <summary>The higher cost of the two branches, including nested transactions.</summary>
    public static long CostOf(in TxnFields txn) => Math.Max(CostOf(txn.Success, 0), CostOf(txn.Failure, 0));

    private static long CostOf(FieldCursor ops, int depth)
    {
        var cost = 0L;
        foreach (var encoded in ops)
        {
            if (!OpFields.TryRead(encoded, out var op))
                continue;
            if (op.Kind == OpKind.Put && PutFields.TryRead(op.Request, out var put))
                cost += CostOf(put);
            else if (
                op.Kind == OpKind.Txn
                && depth < RequestValidator.NestedTxnsMax
                && TxnFields.TryRead(op.Request, out var nested)
            )
                cost += Math.Max(CostOf(nested.Success, depth + 1), CostOf(nested.Failure, depth + 1));
        }

        return cost;
    }
}
