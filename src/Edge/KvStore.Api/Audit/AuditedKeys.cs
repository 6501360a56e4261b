using KvStore.Mvcc;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Adds the keys of KV requests to a line of the audit trail, and never a value. It reads requests with the code of the
/// state machine, so both see the same key even in an unusual encoding.
/// </summary>
internal static class AuditedKeys
{
    /// <summary>Adds the operation's keys and options; for a transaction, those of both branches.</summary>
    public static AuditLine Operation(this AuditLine line, OpKind kind, ReadOnlySpan<byte> request) =>
        kind switch
        {
            OpKind.Range when RangeFields.TryRead(request, out var range) => line.Range(range.Key, range.End)
                .NumberUnlessZero("at_revision", range.Revision.Value)
                .Flag("keys_only", range.KeysOnly)
                .Flag("count_only", range.CountOnly),
            OpKind.Put when PutFields.TryRead(request, out var put) => line.Bytes("key", put.Key)
                .Lease(put.Lease.Value)
                .Flag("prev_kv", put.PreviousWanted),
            OpKind.DeleteRange when DeleteRangeFields.TryRead(request, out var delete) => line.Range(
                    delete.Key,
                    delete.End
                )
                .Flag("prev_kv", delete.PreviousWanted),
            OpKind.Txn => line.Txn(request, branches: default),
            _ => line,
        };

    /// <summary>
    /// Lists the operations of the branches that ran. If <paramref name="branches"/> is empty, it lists those of all
    /// branches.
    /// </summary>
    public static AuditLine Txn(this AuditLine line, ReadOnlySpan<byte> request, ReadOnlySpan<bool> branches)
    {
        if (!branches.IsEmpty)
            line.Bool("succeeded", branches[0]);
        line.BeginList("compares");
        new TxnWalk(line, branches, listsCompares: true).Visit(request, depth: 0);
        line.EndList().BeginList("operations");
        new TxnWalk(line, branches, listsCompares: false).Visit(request, depth: 0);
        return line.EndList();
    }

    /// <summary>Lists the deleted keys, which a range deletion or lease revocation does not name.</summary>
    public static AuditLine Changes(this AuditLine line, ReadOnlySpan<KeyEvent> changes)
    {
        line.NumberUnlessZero("changed", changes.Length).BeginList("deleted");
        foreach (ref readonly var change in changes)
        {
            if (change.Type == KeyEventType.Delete && line.TryBeginItem())
                line.Bytes("key", change.Key.Span);
        }

        return line.EndList();
    }

    private ref struct TxnWalk(AuditLine line, ReadOnlySpan<bool> branches, bool listsCompares)
    {
        private readonly ReadOnlySpan<bool> _branches = branches;
        private int _nextBranch;

        public void Visit(ReadOnlySpan<byte> request, int depth)
        {
            if (depth > RequestValidator.NestedTxnsMax || !TxnFields.TryRead(request, out var txn))
                return;
            foreach (var encoded in txn.Compares)
            {
                if (
                    listsCompares
                    && CompareFields.TryRead(encoded, out var compare)
                    && line.TryBeginStep(isWrite: false)
                )
                    line.Range(compare.Key, compare.End);
            }

            bool? succeeded = _nextBranch < _branches.Length ? _branches[_nextBranch++] : null;
            if (succeeded != false)
                Visit(txn.Success, depth);
            if (succeeded != true)
                Visit(txn.Failure, depth);
        }

        private void Visit(FieldCursor branch, int depth)
        {
            foreach (var encoded in branch)
            {
                if (!OpFields.TryRead(encoded, out var op))
                    continue;
                if (op.Kind == OpKind.Txn)
                    Visit(op.Request, depth + 1);
                else if (!listsCompares && line.TryBeginStep(isWrite: op.Kind is OpKind.Put or OpKind.DeleteRange))
                    line.Text("op", op.Kind.ToString()).Operation(op.Kind, op.Request);
            }
        }
    }
}
