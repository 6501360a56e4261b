using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Recognizes the commands that a compaction needs. An overloaded member still accepts them, because a flood of writes
/// would otherwise fill the store.
/// </summary>
public static class CompactionCommands
{
    /// <summary>Kubernetes' transaction has about 100 bytes. A larger one gets no priority.</summary>
    private const int TxnBytesMax = 256;

    /// <summary>Kubernetes compacts only after its transaction on this key has succeeded.</summary>
    private static ReadOnlySpan<byte> CompactorKey => "compact_rev_key"u8;

    public static bool Include(ReadOnlySpan<byte> command) =>
        CommandFields.TryRead(command, out var fields) && Include(fields.Kind, fields.Operation);

    public static bool Include(CommandKind kind, ReadOnlySpan<byte> request) =>
        kind == CommandKind.Compaction || (kind == CommandKind.Txn && IsOfCompactor(request));

    private static bool IsOfCompactor(ReadOnlySpan<byte> request)
    {
        if (request.Length > TxnBytesMax || !TxnFields.TryRead(request, out var txn))
            return false;
        foreach (var encoded in txn.Compares)
        {
            if (CompareFields.TryRead(encoded, out var compare) && compare.Key.SequenceEqual(CompactorKey))
                return true;
        }

        return false;
    }
}
