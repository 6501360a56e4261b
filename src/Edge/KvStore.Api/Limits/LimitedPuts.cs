using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Counts the puts of a request for each limit that they fall under.</summary>
internal static class LimitedPuts
{
    /// <summary>Null if no limit applies; nothing is allocated then. The request must have passed <see cref="RequestValidator"/>.</summary>
    public static Dictionary<PrefixLimit, int>? Of(LimitTable limits, CommandKind kind, ReadOnlySpan<byte> request)
    {
        Dictionary<PrefixLimit, int>? puts = null;
        if (kind == CommandKind.Put)
            AddPut(limits, request, ref puts);
        else if (kind == CommandKind.Txn)
            AddTxn(limits, request, ref puts);
        return puts;
    }

    private static void AddPut(LimitTable limits, ReadOnlySpan<byte> request, ref Dictionary<PrefixLimit, int>? puts)
    {
        for (var limit = PutFields.TryRead(request, out var put) ? limits.Innermost(put.Key) : null; limit is not null; limit = limit.Outer)
            Add(ref puts, limit, 1);
    }

    /// <summary>The branch is chosen only when the transaction is applied. So the branch with more puts counts, for each limit.</summary>
    private static void AddTxn(LimitTable limits, ReadOnlySpan<byte> request, ref Dictionary<PrefixLimit, int>? puts)
    {
        if (!TxnFields.TryRead(request, out var txn))
            return;
        var larger = OfBranch(limits, txn.Success);
        if (OfBranch(limits, txn.Failure) is { } failure)
        {
            larger ??= [];
            foreach (var (limit, count) in failure)
                larger[limit] = Math.Max(count, larger.GetValueOrDefault(limit));
        }

        if (larger is null)
            return;
        foreach (var (limit, count) in larger)
            Add(ref puts, limit, count);
    }

    private static Dictionary<PrefixLimit, int>? OfBranch(LimitTable limits, FieldCursor branch)
    {
        Dictionary<PrefixLimit, int>? puts = null;
        foreach (var encoded in branch)
        {
            if (!OpFields.TryRead(encoded, out var op))
                continue;
            if (op.Kind == OpKind.Put)
                AddPut(limits, op.Request, ref puts);
            else if (op.Kind == OpKind.Txn)
                AddTxn(limits, op.Request, ref puts);
        }

        return puts;
    }

    private static void Add(ref Dictionary<PrefixLimit, int>? puts, PrefixLimit limit, int count)
    {
        puts ??= [];
        puts[limit] = puts.GetValueOrDefault(limit) + count;
    }
}
