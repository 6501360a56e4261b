using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Applies the replicated part of leases: grants, revocations and checkpoints. Their records are written in the same
/// batch.
/// </summary>
internal sealed class LeaseApplier
{
    /// <summary>The list for a revoked lease's keys is reused up to this capacity, which is 256 KiB.</summary>
    private const int KeptKeysMax = 16_384;

    private readonly MvccWriter _writer;
    private readonly Lessor _leases;
    private readonly ITraceSink _trace;
    private readonly List<ReadOnlyMemory<byte>> _keys = [];

    public LeaseApplier(MvccWriter writer, Lessor leases, ITraceSink trace)
    {
        _writer = writer;
        _leases = leases;
        _trace = trace;
    }

    public EtcdError? ApplyGrant(ReadOnlySpan<byte> request, Instant now, ByteWriter body)
    {
        if (!LeaseGrantFields.TryRead(request, out var grant))
            return EtcdErrors.MalformedRequest;
        if (grant.Lease.IsNone)
            return EtcdErrors.LeaseNotFound;
        if (RequestValidator.Check(grant) is { } error)
            return error;
        if (_leases.Contains(grant.Lease))
            return EtcdErrors.LeaseExists;
        // The proposer has already raised the TTL to the cluster's minimum. If the command still has none, use 1 s.
        var ttl = Math.Max(grant.TtlSeconds, 1);
        _leases.Grant(grant.Lease, ttl, now);
        LeaseRecords.Put(_writer.Batch, grant.Lease, ttl, 0);
        _trace.Emit(new TraceEvent(TraceKind.LeaseGranted, (ulong)grant.Lease.Value, (ulong)ttl));
        body.WriteInt64Field(2, grant.Lease.Value);
        body.WriteInt64Field(3, ttl);
        return null;
    }

    /// <summary>
    /// The attached keys are deleted in key order, in one revision. Without attached keys, the revision does not change
    /// (L7).
    /// </summary>
    public EtcdError? ApplyRevoke(ReadOnlySpan<byte> request, bool expired)
    {
        if (!TryReadId(request, out var lease))
            return EtcdErrors.MalformedRequest;
        if (!_leases.Contains(lease))
            return EtcdErrors.LeaseNotFound;
        _keys.Clear();
        _leases.CopyKeysTo(lease, _keys);
        if (BytesOfKeys() > _writer.ChangeBytesMax)
            return EtcdErrors.RequestTooLarge;
        _writer.BeginTxn();
        _writer.ExpectChanges(_keys.Count);
        foreach (var key in _keys)
        {
            var deleted = _writer.DeleteRange(key.Span, default);
            Check.That(deleted.Count == 1, "an attached key exists");
        }

        _writer.EndTxn();
        _leases.Remove(lease);
        LeaseRecords.Delete(_writer.Batch, lease);
        if (expired)
            _trace.Emit(new TraceEvent(TraceKind.LeaseExpired, (ulong)lease.Value, (ulong)_keys.Count));
        _keys.Clear();
        if (_keys.Capacity > KeptKeysMax)
            _keys.Capacity = 0;
        return null;
    }

    private long BytesOfKeys()
    {
        var bytes = 0L;
        foreach (var key in _keys)
            bytes += MvccWriter.BytesOfDelete(key.Length);
        return bytes;
    }

    /// <summary>Records the remaining TTLs of a checkpoint. Leases that no longer exist are skipped.</summary>
    public EtcdError? ApplyCheckpoint(ReadOnlySpan<byte> request)
    {
        foreach (var encoded in new FieldCursor(request, 1))
        {
            if (!TryReadCheckpoint(encoded, out var lease, out var remaining))
                return EtcdErrors.MalformedRequest;
            if (!_leases.SetCheckpoint(lease, remaining))
                continue;
            var found = _leases.TryGetTtl(lease, out var ttl);
            Check.That(found, "a checkpointed lease exists");
            LeaseRecords.Put(_writer.Batch, lease, ttl, _leases.CheckpointOf(lease));
        }

        return null;
    }

    public static bool TryReadId(ReadOnlySpan<byte> request, out LeaseId lease) =>
        TryReadCheckpoint(request, out lease, out _);

    // LeaseRevokeRequest and LeaseCheckpoint both have the lease in field 1. LeaseCheckpoint also has the remaining TTL
    // in field 2.
    private static bool TryReadCheckpoint(ReadOnlySpan<byte> encoded, out LeaseId lease, out long remaining)
    {
        ulong id = 0,
            seconds = 0;
        lease = default;
        remaining = 0;
        while (!encoded.IsEmpty)
        {
            if (!Wire.TryReadField(ref encoded, out var field, out var type, out var number, out _))
                return false;
            switch ((field, type))
            {
                case (1, Wire.WireType.Varint):
                    id = number;
                    break;
                case (2, Wire.WireType.Varint):
                    seconds = number;
                    break;
                default:
                    break;
            }
        }

        lease = new LeaseId((long)id);
        remaining = (long)seconds;
        return true;
    }
}
