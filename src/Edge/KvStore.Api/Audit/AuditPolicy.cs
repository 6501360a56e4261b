using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The prefixes whose reads the audit trail records. A read counts if its range could contain such a key. Immutable.
/// </summary>
public sealed class AuditPolicy(IEnumerable<byte[]> prefixes)
{
    private readonly byte[][] _prefixes = [.. prefixes];

    public static AuditPolicy NoReads { get; } = new([]);

    /// <summary>
    /// True if the range may contain an audited key. An empty <paramref name="end"/> means one key, and one zero byte
    /// means all later keys.
    /// </summary>
    public bool Covers(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        foreach (var prefix in _prefixes)
        {
            // The range starts among the prefix's keys, or it contains the first of them, which is the prefix itself.
            if (
                key.StartsWith(prefix)
                || (key.SequenceCompareTo(prefix) < 0 && (end is [0] || end.SequenceCompareTo(prefix) > 0))
            )
                return true;
        }

        return false;
    }

    internal bool CoversRange(ReadOnlySpan<byte> request) =>
        RangeFields.TryRead(request, out var range) && Covers(range.Key, range.End);

    /// <summary>
    /// True if any branch writes, or reads an audited key. A comparison counts as a read, because its result reveals
    /// something about the value.
    /// </summary>
    internal bool CoversTxn(ReadOnlySpan<byte> request, int depth)
    {
        if (depth > RequestValidator.NestedTxnsMax || !TxnFields.TryRead(request, out var txn))
            return true;
        foreach (var encoded in txn.Compares)
        {
            if (CompareFields.TryRead(encoded, out var compare) && Covers(compare.Key, compare.End))
                return true;
        }

        return CoversBranch(txn.Success, depth) || CoversBranch(txn.Failure, depth);
    }

    private bool CoversBranch(FieldCursor branch, int depth)
    {
        foreach (var encoded in branch)
        {
            var isCovered =
                !OpFields.TryRead(encoded, out var op)
                || op.Kind switch
                {
                    OpKind.Range => CoversRange(op.Request),
                    OpKind.Txn => CoversTxn(op.Request, depth + 1),
                    _ => true,
                };
            if (isCovered)
                return true;
        }

        return false;
    }
}
