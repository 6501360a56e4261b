using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Keeps a transaction out of the leader's log if applying it would need too much memory. The member that received the
/// transaction has measured it, but the values that it rewrites may have grown since, and only the leader knows all
/// earlier entries. Owned by the Consensus lane.
/// </summary>
internal sealed class TxnGate(NodeOptions options, PublishedStore store)
{
    /// <summary>
    /// Checks a command against the memory limit for transactions; other commands always fit. Unapplied entries can
    /// enlarge stored values by at most their own size, <paramref name="unappliedBytes"/>.
    /// </summary>
    public TxnFit FitOf(ReadOnlySpan<byte> command, long unappliedBytes)
    {
        if (
            !CommandFields.TryRead(command, out var fields)
            || fields.Kind != CommandKind.Txn
            || !TxnFields.TryRead(fields.Operation, out var txn)
        )
            return TxnFit.Fits;
        var bytesMax = options.Entries.TxnBytesMax;
        if (TxnWrites.BytesAtMost(txn, options.CommandBytesMax) <= bytesMax)
            return TxnFit.Fits;
        using var view = store.Current.Mvcc.OpenView();
        var bytes = TxnWrites.BytesIn(view, txn);
        if (bytes > bytesMax)
            return TxnFit.TooLarge;

        // The transaction and the unapplied entries together may exceed the limit by half. Otherwise a transaction
        // close to the limit would wait until no write is in flight.
        return bytes + unappliedBytes - bytesMax > bytesMax / 2 ? TxnFit.Unknown : TxnFit.Fits;
    }
}

internal enum TxnFit
{
    Fits,

    /// <summary>Whether the transaction fits is known only after more entries are applied.</summary>
    Unknown,

    TooLarge,
}
