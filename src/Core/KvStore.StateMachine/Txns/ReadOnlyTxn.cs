using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Answers a transaction with only ranges (<see cref="TxnClassification.IsReadOnly"/>) from a view, without the log.
/// </summary>
public static class ReadOnlyTxn
{
    /// <summary>An upper bound for the header, the count and the lengths around one range's pairs.</summary>
    private const int AroundRangeBytesMax = 64;

    /// <summary>
    /// Appends the body of the <c>TxnResponse</c>. After an error, ignore everything that was appended.
    /// <paramref name="reads"/> is the number of comparisons and ranges.
    /// </summary>
    public static EtcdError? Evaluate(MvccReader reader, in TxnFields txn, ByteWriter body, int bytesMax, out int reads)
    {
        var path = new TxnPath();
        var isChosen = path.TryChoose(reader, txn);
        reads = path.Compares + path.Ranges;
        if (!isChosen)
            return EtcdErrors.MalformedRequest;
        if (CheckRanges(reader, txn.Branch(path[0])) is { } refused)
            return refused;

        var start = body.WrittenCount;
        TxnResponseWriter.WriteSucceeded(body, path[0]);
        foreach (var encoded in txn.Branch(path[0]))
        {
            var read = TryReadRange(encoded, out var range);
            Check.That(read, "a checked range can be read");
            var starts = TxnResponseWriter.Begin(body, OpKind.Range);
            TxnResponseWriter.WriteHeader(body, reader.Current);
            if (RangeEvaluator.Write(reader, range, body, bytesMax - (body.WrittenCount - start)) is { } error)
                return error;
            TxnResponseWriter.End(body, starts);
        }

        return null;
    }

    /// <summary>
    /// A byte limit that is enough for <see cref="Evaluate"/>, whichever branch runs. No value is read.
    /// </summary>
    public static long BytesToBuild(MvccReader reader, in TxnFields txn) =>
        Math.Max(BytesToBuild(reader, txn.Success), BytesToBuild(reader, txn.Failure));

    private static long BytesToBuild(MvccReader reader, FieldCursor ops)
    {
        long bytes = 0;
        foreach (var encoded in ops)
            bytes += TryReadRange(encoded, out var range)
                ? AroundRangeBytesMax + RangeLength.BytesToBuild(reader, range)
                : 0;
        return bytes;
    }

    private static EtcdError? CheckRanges(MvccReader reader, FieldCursor ops)
    {
        foreach (var encoded in ops)
        {
            if (!TryReadRange(encoded, out var range))
                return EtcdErrors.MalformedRequest;
            if (RangeEvaluator.CheckRevisionInTxn(reader, range.Revision) is { } error)
                return error;
        }

        return null;
    }

    private static bool TryReadRange(ReadOnlySpan<byte> encoded, out RangeFields range)
    {
        range = default;
        return OpFields.TryRead(encoded, out var op)
            && op.Kind == OpKind.Range
            && RangeFields.TryRead(op.Request, out range);
    }
}
