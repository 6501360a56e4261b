using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>Checks, applies and answers puts and deletes. Checks come first (M4). Only this class updates the keys that are attached to a lease.</summary>
internal sealed class KvApplier
{
    private const int PutPreviousField = 2;
    private const int DeletedField = 2;
    private const int DeletePreviousField = 3;

    private readonly MvccWriter _writer;
    private readonly Lessor _leases;
    private readonly LimitApplier _limits;
    private readonly ByteWriter _scratch = new();

    public KvApplier(MvccWriter writer, Lessor leases, LimitApplier limits)
    {
        _writer = writer;
        _leases = leases;
        _limits = limits;
    }

    /// <summary>Applies a Put outside of a transaction. <paramref name="body"/> is null if no call waits for the response.</summary>
    public EtcdError? ApplyPut(in PutFields put, ByteWriter? body)
    {
        if ((CheckPut(put) ?? _limits.Refusal(put)) is { } error)
            return error;
        _writer.BeginTxn();
        var result = Put(put);
        _writer.EndTxn();
        if (body is not null)
            WritePut(body, put, result);
        return null;
    }

    /// <summary>Applies a DeleteRange outside of a transaction.</summary>
    public EtcdError? ApplyDeleteRange(in DeleteRangeFields delete, ByteWriter? body, int bodyBytesMax)
    {
        if (RequestValidator.Check(delete) is { } error)
            return error;
        if (_writer.BytesOfDelete(delete.Key, delete.End) > _writer.ChangeBytesMax)
            return EtcdErrors.RequestTooLarge;
        _writer.BeginTxn();
        var deleted = DeleteRange(delete);
        _writer.EndTxn();
        var answered = body is null || TryWriteDeleteRange(body, delete, deleted, bodyBytesMax);
        return answered ? null : EtcdErrors.ResponseTooLarge;
    }

    /// <summary>Checks everything that can refuse a put except limits, using the state before the first write of its transaction.</summary>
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

    /// <summary>The maximum number of bytes that a checked put adds to the store's batch. With ignore_value, the existing value is written again.</summary>
    public long BytesOf(in PutFields put)
    {
        var valueBytes = put.IgnoreValue && _writer.TryGet(put.Key, Revision.Zero, out var current) ? current.StoredBytes : put.Value.Length;
        return MvccWriter.BytesOfPut(put.Key.Length, valueBytes);
    }

    /// <summary>Applies a checked put in the current transaction.</summary>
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
        Reattach(put.Key, result.Previous?.Lease ?? LeaseId.None, lease);
        return result;
    }

    public void WritePut(ByteWriter body, in PutFields put, in PutOutcome result) => TryWritePut(body, put, result, int.MaxValue);

    /// <summary>False if the response would be too large. The put is applied anyway.</summary>
    public bool TryWritePut(ByteWriter body, in PutFields put, in PutOutcome result, int bodyBytesMax)
    {
        if (!put.PreviousWanted || result.Previous is not { } previous)
            return true;
        if (body.WrittenCount > bodyBytesMax - previous.StoredBytes)
            return false;
        WriteStored(body, PutPreviousField, previous);
        return true;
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

    /// <summary>False if the response would be too large. The keys are deleted anyway.</summary>
    public bool TryWriteDeleteRange(ByteWriter body, in DeleteRangeFields delete, IReadOnlyList<DeletedKey> deleted, int bodyBytesMax)
    {
        body.WriteInt64Field(DeletedField, deleted.Count);
        if (!delete.PreviousWanted)
            return true;
        foreach (var key in deleted)
        {
            if (body.WrittenCount > bodyBytesMax - key.Previous.StoredBytes)
                return false;
            WriteStored(body, DeletePreviousField, key.Previous);
        }

        return true;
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
        _scratch.Clear();
        _writer.CopyKeyValue(version, _scratch);
        return KeyValueFields.ValueOf(_scratch.WrittenSpan);
    }

    private void WriteStored(ByteWriter body, int field, in KeyVersion version)
    {
        body.WriteTag(field, Wire.WireType.LengthDelimited);
        body.WriteVarint((ulong)version.StoredBytes);
        _writer.CopyKeyValue(version, body);
    }
}
