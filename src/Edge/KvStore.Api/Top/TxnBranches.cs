using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Finds out from a transaction's response which branches ran.</summary>
internal static class TxnBranches
{
    /// <summary>
    /// One bit for each of the first 32 transactions that ran, the outermost first: 1 if its comparisons failed.
    /// </summary>
    public static uint Failed(ReadOnlySpan<byte> response)
    {
        uint next = 1;
        return Failed(response, ref next);
    }

    private static uint Failed(ReadOnlySpan<byte> response, ref uint next)
    {
        var own = next;
        var nested = 0u;
        next <<= 1;
        while (Wire.TryReadField(ref response, out var field, out _, out var number, out var bytes))
        {
            if (field == TxnResponse.SucceededFieldNumber && number != 0)
                own = 0;
            var mayNest = field == TxnResponse.ResponsesFieldNumber && next != 0;
            if (mayNest && OpFields.TryRead(bytes, out var op) && op.Kind == OpKind.Txn)
                nested |= Failed(op.Request, ref next);
        }

        return own | nested;
    }
}
