using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Validates and applies puts and deletes, and writes their responses. All checks precede the first write (M4). Only
/// this class updates the keys that are attached to a lease.
/// </summary>
internal sealed class KvApplier
{
    private const int PutPreviousField = 2;
    private const int DeletedField = 2;
    private const int DeletePreviousField = 3;

    private readonly MvccWriter _writer;
    private readonly Lessor _leases;
    private readonly LimitApplier _limits;
    private readonly CommandResponse _response;
    private readonly ByteWriter _scratch = new();

    public KvApplier(MvccWriter writer, Lessor leases, LimitApplier limits, CommandResponse response)
    {
        _writer = writer;
        _leases = leases;
        _limits = limits;
        _response = response;
    }

    /// <summary>Applies a Put that is not part of a Txn request.</summary>
    public EtcdError? ApplyPut(in PutFields put)
    {
        if ((CheckPut(put) ?? _limits.Refusal(put)) is { } error)
            return error;
        _writer.BeginTxn();
        var result = Put(put);
        var applied = _writer.EndTxn();
        WritePut(put, result);
        return _response.ErrorAfter(applied);
    }

    /// <summary>Applies a DeleteRange that is not part of a Txn request.</summary>
    public EtcdError? ApplyDeleteRange(in DeleteRangeFields delete)
    {
        if (RequestValidator.Check(delete) is { } error)
            return error;
        if (_writer.BytesOfDelete(delete.Key, delete.End) > _writer.ChangeBytesMax)
            return EtcdErrors.RequestTooLarge;
        _writer.BeginTxn();
        var deleted = DeleteRange(delete);
        var applied = _writer.EndTxn();
        WriteDeleteRange(delete, deleted);
        return _response.ErrorAfter(applied);
    }

    /// <summary>
    /// Checks everything that can refuse a put except limits, using the state before the first write of its
    /// transaction.
    /// </summary>
    public EtcdError? CheckPut(in PutFields put)
    {
        if (RequestValidator.Check(put) is { } malformed)
            return malformed;
        if (!put.Lease.IsNone && !_leases.Contains(put.Lease))
            return EtcdErrors.LeaseNotFound;
        if ((put.IgnoreValue || put.IgnoreLease) && !_writer.TryGet(put.Key, Revision.Zero, out _))
            return EtcdErrors.KeyNotFound;
        return null;
    }

    /// <summary>
    /// The maximum number of bytes that a checked put adds to the store's batch. With ignore_value, the existing value
    /// is written again.
    /// </summary>
    public long BytesOf(in PutFields put)
    {
        var valueBytes =
            put.IgnoreValue && _writer.TryGet(put.Key, Revision.Zero, out var current)
                ? current.StoredBytes
                : put.Value.Length;
        return MvccWriter.BytesOfPut(put.Key.Length, valueBytes);
    }

    /// <summary>Applies a put in the current transaction. The put must already be checked.</summary>
    public PutOutcome Put(in PutFields put)
    {
        var value = put.Value;
        var lease = put.Lease;
        if (put.IgnoreValue || put.IgnoreLease)
        {
            var exists = _writer.TryGet(put.Key, Revision.Zero, out var current);
            Check.That(exists, "a put with ignore_value or ignore_lease has an existing key");
            if (put.IgnoreLease)
                lease = current.Lease;
            if (put.IgnoreValue)
                value = ReadValue(current);
        }

        var result = _writer.Put(put.Key, value, lease);
        _scratch.Release();
        Reattach(put.Key, result.Previous?.Lease ?? LeaseId.None, lease);
        return result;
    }

    public void WritePut(in PutFields put, in PutOutcome result)
    {
        if (put.PreviousWanted && result.Previous is { } previous)
            _response.WritePairs(PutPreviousField, [previous.Address]);
    }

    /// <summary>Deletes a range in the current transaction. The list is valid until the next delete.</summary>
    public IReadOnlyList<DeletedKey> DeleteRange(in DeleteRangeFields delete)
    {
        var deleted = _writer.DeleteRange(delete.Key, delete.End);
        foreach (var key in deleted)
        {
            if (!key.Previous.Lease.IsNone)
                _leases.Detach(key.Previous.Lease, key.Key.Span);
        }

        return deleted;
    }

    public void WriteDeleteRange(in DeleteRangeFields delete, IReadOnlyList<DeletedKey> deleted)
    {
        if (_response.Next() is not { } body)
            return;
        body.WriteInt64Field(DeletedField, deleted.Count);
        if (delete.PreviousWanted)
            _response.WritePairs(DeletePreviousField, PreviousPairsOf(deleted));
    }

    private static IEnumerable<PairAddress> PreviousPairsOf(IReadOnlyList<DeletedKey> deleted)
    {
        foreach (var key in deleted)
            yield return key.Previous.Address;
    }

    private void Reattach(ReadOnlySpan<byte> key, LeaseId before, LeaseId after)
    {
        if (before == after)
            return;
        if (!before.IsNone)
            _leases.Detach(before, key);
        if (!after.IsNone)
            _leases.Attach(after, key);
    }

    private ReadOnlySpan<byte> ReadValue(KeyVersion version)
    {
        _writer.CopyKeyValue(version, _scratch);
        return KeyValueFields.ValueOf(_scratch.WrittenSpan);
    }
}
