using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Applies a transaction that may write, in three passes over the same bytes: choose the branches, check all their
/// operations, run them. Only the third pass writes, and it cannot fail. So a refused transaction changes nothing and
/// uses no revision.
/// </summary>
internal sealed class TxnApplier
{
    private readonly MvccWriter _writer;
    private readonly KvApplier _keys;
    private readonly LimitApplier _limits;
    private readonly CommandResponse _response;
    private readonly TxnPath _path = new();

    // The deletes found so far in the chosen branches: key and end of each, in one buffer.
    private readonly ByteWriter _deletedBytes = new();
    private readonly List<(int Start, int KeyLength, int EndLength)> _deleted = [];

    private int _nextBranch;
    private long _bytes;

    public TxnApplier(MvccWriter writer, KvApplier keys, LimitApplier limits, CommandResponse response)
    {
        _writer = writer;
        _keys = keys;
        _limits = limits;
        _response = response;
    }

    /// <summary>The number of comparisons and ranges in all applied transactions.</summary>
    public long Reads { get; private set; }

    /// <summary>
    /// The number of applied transactions with more than one operation. As in etcd, comparisons do not count.
    /// </summary>
    public long Compound { get; private set; }

    public ReadOnlySpan<bool> LastBranches => _path.Branches;

    /// <summary>
    /// Applies a transaction. If no caller waits for the response, its ranges are not read, but still checked, because
    /// they can refuse it.
    /// </summary>
    public EtcdError? Apply(in TxnFields txn)
    {
        if (!_path.TryChoose(_writer, txn))
            return EtcdErrors.MalformedRequest;

        _nextBranch = 0;
        _deletedBytes.Clear();
        _deleted.Clear();
        _bytes = 0;
        if (CheckBranch(txn) is { } error)
            return error;
        if (_bytes + BytesOfRanges() > _writer.ChangeBytesMax)
            return EtcdErrors.RequestTooLarge;
        if (_limits.Refusal(txn, _path) is { } exceeded)
            return exceeded;

        _nextBranch = 0;
        _writer.BeginTxn();
        RunBranch(txn);
        var applied = _writer.EndTxn();
        Reads += _path.Compares + _path.Ranges;
        Compound += _path.Ranges + _path.Writes > 1 ? 1 : 0;
        return _response.ErrorAfter(applied);
    }

    private EtcdError? CheckBranch(in TxnFields txn)
    {
        foreach (var encoded in txn.Branch(_path[_nextBranch++]))
        {
            if (!OpFields.TryRead(encoded, out var op))
                return EtcdErrors.MalformedRequest;
            if (CheckOp(op) is { } error)
                return error;
        }

        return null;
    }

    private EtcdError? CheckOp(in OpFields op)
    {
        switch (op.Kind)
        {
            case OpKind.Range:
                if (!RangeFields.TryRead(op.Request, out var range))
                    return EtcdErrors.MalformedRequest;
                return RequestValidator.Check(range) ?? RangeEvaluator.CheckRevisionInTxn(_writer, range.Revision);
            case OpKind.Put:
                if (!PutFields.TryRead(op.Request, out var put))
                    return EtcdErrors.MalformedRequest;
                _bytes += _keys.BytesOf(put);
                return _keys.CheckPut(put) ?? CheckNotDeletedBefore(put);
            case OpKind.DeleteRange:
                if (!DeleteRangeFields.TryRead(op.Request, out var delete))
                    return EtcdErrors.MalformedRequest;
                RememberDelete(delete);
                _bytes += delete.End.IsEmpty ? MvccWriter.BytesOfDelete(delete.Key.Length) : 0;
                return RequestValidator.Check(delete);
            case OpKind.Txn:
                return TxnFields.TryRead(op.Request, out var nested)
                    ? CheckBranch(nested)
                    : EtcdErrors.MalformedRequest;
            default:
                return EtcdErrors.KeyNotFound;
        }
    }

    /// <summary>
    /// Refuses a put with ignore_value or ignore_lease whose key the transaction deletes earlier. The overlap check
    /// (<see cref="TxnOverlaps"/>) misses a few such deletes; in etcd, the transaction then stops all members.
    /// </summary>
    private EtcdError? CheckNotDeletedBefore(in PutFields put)
    {
        if (!put.IgnoreValue && !put.IgnoreLease)
            return null;
        foreach (var (start, keyLength, endLength) in _deleted)
        {
            var key = _deletedBytes.Written(start, keyLength);
            var end = _deletedBytes.Written(start + keyLength, endLength);
            if (Covers(key, end, put.Key))
                return EtcdErrors.KeyNotFound;
        }

        return null;
    }

    private void RememberDelete(in DeleteRangeFields delete)
    {
        _deleted.Add((_deletedBytes.WrittenCount, delete.Key.Length, delete.End.Length));
        _deletedBytes.Write(delete.Key);
        _deletedBytes.Write(delete.End);
    }

    /// <summary>
    /// The maximum number of bytes that range deletes add to the store's batch. Each key is counted once, because it is
    /// deleted only once: a request may cover all keys with thousands of deletes.
    /// </summary>
    private long BytesOfRanges()
    {
        if (_deleted.Count > 1)
            _deleted.Sort(
                (one, other) =>
                    _deletedBytes
                        .Written(one.Start, one.KeyLength)
                        .SequenceCompareTo(_deletedBytes.Written(other.Start, other.KeyLength))
            );
        var bytes = 0L;
        ReadOnlySpan<byte> counted = default;
        foreach (var (start, keyLength, endLength) in _deleted)
        {
            ReadOnlySpan<byte> key = _deletedBytes.Written(start, keyLength);
            ReadOnlySpan<byte> end = _deletedBytes.Written(start + keyLength, endLength);
            var from = key.SequenceCompareTo(counted) < 0 ? counted : key;
            if (IsUnbounded(end))
                return bytes + _writer.BytesOfDelete(from, end);
            if (from.SequenceCompareTo(end) >= 0)
                continue; // already counted, or a single key
            bytes += _writer.BytesOfDelete(from, end);
            counted = end;
        }

        return bytes;
    }

    private static bool IsUnbounded(ReadOnlySpan<byte> end) => end.Length == 1 && end[0] == 0;

    private static bool Covers(ReadOnlySpan<byte> from, ReadOnlySpan<byte> end, ReadOnlySpan<byte> key)
    {
        if (end.IsEmpty)
            return key.SequenceEqual(from);
        return from.SequenceCompareTo(key) <= 0 && (IsUnbounded(end) || key.SequenceCompareTo(end) < 0);
    }

    private void RunBranch(in TxnFields txn)
    {
        var succeeded = _path[_nextBranch++];
        if (_response.Next() is { } body)
            TxnResponseWriter.WriteSucceeded(body, succeeded);
        foreach (var encoded in txn.Branch(succeeded))
        {
            var read = OpFields.TryRead(encoded, out var op);
            Check.That(read, "a checked operation can be read");
            var starts = _response.Next() is { } before ? TxnResponseWriter.Begin(before, op.Kind) : default;
            RunOp(op);
            if (_response.Next() is { } after)
                TxnResponseWriter.End(after, starts);
        }
    }

    private void RunOp(in OpFields op)
    {
        var read = true;
        switch (op.Kind)
        {
            case OpKind.Range when _response.Next() is not null:
                read = RangeFields.TryRead(op.Request, out var range);
                WriteHeader();
                _response.WriteRange(range);
                break;
            case OpKind.Put:
                read = PutFields.TryRead(op.Request, out var put);
                var result = _keys.Put(put);
                WriteHeader();
                _keys.WritePut(put, result);
                break;
            case OpKind.DeleteRange:
                read = DeleteRangeFields.TryRead(op.Request, out var delete);
                var deleted = _keys.DeleteRange(delete);
                WriteHeader();
                _keys.WriteDeleteRange(delete, deleted);
                break;
            case OpKind.Txn:
                read = TxnFields.TryRead(op.Request, out var nested);
                if (_response.Next() is { } body)
                    TxnResponseWriter.WriteEmptyHeader(body);
                RunBranch(nested);
                break;
            default:
                break;
        }

        Check.That(read, "a checked operation can be read");
    }

    private void WriteHeader()
    {
        if (_response.Next() is { } body)
            TxnResponseWriter.WriteHeader(body, _writer.Current);
    }
}
