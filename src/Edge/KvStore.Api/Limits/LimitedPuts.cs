using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Counts the puts of a request, and their bytes, for each limit that they fall under.</summary>
internal readonly struct LimitedPuts(LimitTable limits, IKvNode node)
{
    /// <summary>
    /// Null if no limit applies; nothing is allocated then. The request must have passed
    /// <see cref="RequestValidator"/>.
    /// </summary>
    public Dictionary<PrefixLimit, PutCost>? Of(CommandKind kind, ReadOnlySpan<byte> request)
    {
        Dictionary<PrefixLimit, PutCost>? puts = null;
        if (kind == CommandKind.Put)
            AddPut(request, ref puts);
        else if (kind == CommandKind.Txn)
            AddTxn(request, ref puts);
        return puts;
    }

    private void AddPut(ReadOnlySpan<byte> request, ref Dictionary<PrefixLimit, PutCost>? puts)
    {
        for (
            var limit = PutFields.TryRead(request, out var put) ? limits.Innermost(put.Key) : null;
            limit is not null;
            limit = limit.Outer
        )
            Add(ref puts, limit, new PutCost(1, limit.BytesPerSecond == 0 ? 0 : BytesOf(put)));
    }

    /// <summary>
    /// The bytes that a put stores. With ignore_value, it stores the old value again, although its request is small.
    /// </summary>
    private long BytesOf(in PutFields put)
    {
        if (!put.IgnoreValue)
            return (long)put.Key.Length + put.Value.Length;
        using var view = node.OpenView();
        return Math.Max(put.Key.Length, view.Measure(put.Key, default).Bytes);
    }

    /// <summary>
    /// Counts the costlier branch for each limit and rate, because the branch is chosen only when the transaction is
    /// applied.
    /// </summary>
    private void AddTxn(ReadOnlySpan<byte> request, ref Dictionary<PrefixLimit, PutCost>? puts)
    {
        if (!TxnFields.TryRead(request, out var txn))
            return;
        var larger = OfBranch(txn.Success);
        if (OfBranch(txn.Failure) is { } failure)
        {
            larger ??= [];
            foreach (var (limit, cost) in failure)
                larger[limit] = cost.Max(larger.GetValueOrDefault(limit));
        }

        if (larger is null)
            return;
        foreach (var (limit, cost) in larger)
            Add(ref puts, limit, cost);
    }

    private Dictionary<PrefixLimit, PutCost>? OfBranch(FieldCursor branch)
    {
        Dictionary<PrefixLimit, PutCost>? puts = null;
        foreach (var encoded in branch)
        {
            if (!OpFields.TryRead(encoded, out var op))
                continue;
            if (op.Kind == OpKind.Put)
                AddPut(op.Request, ref puts);
            else if (op.Kind == OpKind.Txn)
                AddTxn(op.Request, ref puts);
        }

        return puts;
    }

    private static void Add(ref Dictionary<PrefixLimit, PutCost>? puts, PrefixLimit limit, PutCost cost)
    {
        puts ??= [];
        puts[limit] = cost.Plus(puts.GetValueOrDefault(limit));
    }
}

/// <summary>The tokens that a request needs from the two rates of a limit.</summary>
internal readonly record struct PutCost(int Writes, long Bytes)
{
    public PutCost Plus(PutCost other) => new(Writes + other.Writes, Bytes + other.Bytes);

    public PutCost Max(PutCost other) => new(Math.Max(Writes, other.Writes), Math.Max(Bytes, other.Bytes));
}
