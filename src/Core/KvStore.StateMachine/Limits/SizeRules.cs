using KvStore.Mvcc;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Decides whether a write fits the limits on keys and bytes, before it changes anything. The result depends only
/// on the live keys and the limits, so all members decide alike. A later release must not change these rules while
/// older members may run.
/// </summary>
public static class SizeRules
{
    /// <summary>
    /// The error with which a limit would refuse an encoded Put or Txn in the state of a view. Any thread.
    /// </summary>
    public static EtcdError? Refusal(MvccReader reader, LimitTable limits, CommandKind kind, ReadOnlySpan<byte> request)
    {
        if (kind == CommandKind.Put)
            return PutFields.TryRead(request, out var put) ? Refusal(reader, limits, put) : null;
        var path = new TxnPath();
        return TxnFields.TryRead(request, out var txn) && path.TryChoose(reader, txn)
            ? new TxnGrowth(reader).Refusal(limits, txn, path)
            : null;
    }

    internal static EtcdError? Refusal(MvccReader reader, LimitTable limits, in PutFields put)
    {
        if (put.IgnoreValue || limits.Innermost(put.Key) is not { } innermost)
            return null;
        var growth = SizeOf(put).Minus(reader.Measure(put.Key, default));
        for (var limit = innermost; limit is not null; limit = limit.Outer)
        {
            if (limit.Refusal(reader, growth) is { } refused)
                return refused;
        }

        return null;
    }

    internal static RangeSize SizeOf(in PutFields put) => new(1, (long)put.Key.Length + put.Value.Length);
}
