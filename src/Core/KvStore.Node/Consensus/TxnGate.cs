using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Keeps a transaction out of the leader's log if applying it would need too much memory. The member that received it
/// has measured it, but the values that it rewrites may have grown since. Only the leader knows all entries that come
/// before it. Owned by the Consensus lane.
/// </summary>
internal sealed class TxnGate(NodeOptions options, PublishedStore store)
{
    /// <param name="command">Any command.</param>
    /// <param name="unappliedBytes">
    /// The entries that the store may lack. They cannot make values larger by more than their own size.
    /// </param>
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

        // Allow half the limit on top, so that a transaction close to the limit need not wait until no write is in
        // flight.
        return bytes + unappliedBytes - bytesMax > bytesMax / 2 ? TxnFit.Unknown : TxnFit.Fits;
    }
}

internal enum TxnFit
{
    Fits,

    /// <summary>More entries must be applied first.</summary>
    Unknown,

    TooLarge,
}
