using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// The response to the command that is being applied. It may be of any size, but a command in the log must not fail. So
/// a response that exceeds its limit or the member's memory, or cannot be read, is dropped, and the command still takes
/// effect. This is safe at any point, because writing a response changes no state. Apply thread only.
/// </summary>
internal sealed class CommandResponse(MvccReader reader, ApplierOptions options)
{
    private const int InitialBytes = 4096;

    /// <summary>
    /// The buffer is reused up to this size. A larger buffer is handed to the reply, because a copy would double the
    /// memory.
    /// </summary>
    private const int KeptBytesMax = 1024 * 1024;

    /// <summary>An upper bound for the tags, lengths and numbers around one operation's response.</summary>
    private const int FrameBytesMax = 64;

    /// <summary>
    /// A response up to this size is allowed even without free memory: like a small read, it fits its connection's
    /// buffer.
    /// </summary>
    private const int SmallBytes = 32 * 1024;

    private RequestId _request;
    private bool _isWanted;
    private bool _isUnreadable;
    private int? _bytesMax;

    // The size of the current batch's replies. The member's memory accounting sees them only after the commit.
    private long _batchBytes;

    /// <summary>
    /// The response buffer. Write to it directly only for responses without key-value pairs, which are never dropped.
    /// </summary>
    public ByteWriter Body { get; private set; } = new(InitialBytes);

    public bool IsDropped { get; private set; }

    private int BytesMax =>
        _bytesMax ??= (int)
            Math.Min(options.ResponseBytesMax, Math.Max(SmallBytes, options.ResponseBytesFree(_request) - _batchBytes));

    public void Begin(RequestId request)
    {
        _request = request;
        _isWanted = options.IsAwaitedHere(request);
        _bytesMax = null;
        IsDropped = false;
        _isUnreadable = false;
        Body.Clear();
    }

    /// <summary>
    /// Returns the response buffer, with room for a few small fields. Null if no caller waits, or if the response was
    /// dropped.
    /// </summary>
    public ByteWriter? Next()
    {
        if (_isWanted && Body.Capacity - Body.WrittenCount < FrameBytesMax)
            Reserve(FrameBytesMax);
        return _isWanted ? Body : null;
    }

    public void WriteRange(in RangeFields range)
    {
        if (!_isWanted)
            return;
        try
        {
            if (RangeEvaluator.Write(reader, range, Body, BytesMax - Body.WrittenCount) is not null)
                Drop();
        }
        catch (OutOfMemoryException)
        {
            Drop();
        }
        catch (StorageException)
        {
            DropAsUnreadable();
        }
    }

    public void WritePairs(int field, IEnumerable<PairAddress> pairs)
    {
        if (!_isWanted)
            return;
        var bytes = 0L;
        foreach (var pair in pairs)
            bytes += 1L + Wire.VarintSize((ulong)pair.Bytes) + pair.Bytes;
        if (bytes > BytesMax - Body.WrittenCount)
        {
            Drop();
            return;
        }

        try
        {
            Body.Reserve(FrameBytesMax + bytes);
            var batch = new PairBatch(reader, Body);
            foreach (var pair in pairs)
            {
                Body.WriteTag(field, Wire.WireType.LengthDelimited);
                Body.WriteVarint((ulong)pair.Bytes);
                batch.Append(pair);
            }

            batch.Finish();
        }
        catch (OutOfMemoryException)
        {
            Drop();
        }
        catch (StorageException)
        {
            DropAsUnreadable();
        }
    }

    /// <summary>
    /// The error for a dropped response, or null. Only a command that changed nothing may be reported as refused (R16).
    /// </summary>
    public EtcdError? ErrorAfter(in TxnResult applied)
    {
        if (!IsDropped)
            return null;
        if (_isUnreadable)
            return applied.Changed ? KvStoreErrors.AppliedWithUnreadableResponse : KvStoreErrors.StoreUnreadable;
        return applied.Changed ? KvStoreErrors.AppliedWithoutResponse : EtcdErrors.ResponseTooLarge;
    }

    public ReadOnlyMemory<byte> Take()
    {
        if (Body.WrittenCount == 0)
            return default;
        _batchBytes += Body.WrittenCount;
        if (Body.Capacity <= KeptBytesMax)
            return Body.ToArray();
        var large = Body.WrittenMemory;
        Body = new ByteWriter(InitialBytes);
        return large;
    }

    public void OnCommitted() => _batchBytes = 0;

    private void Reserve(long bytes)
    {
        try
        {
            Body.Reserve(bytes);
        }
        catch (OutOfMemoryException)
        {
            Drop();
        }
    }

    private void DropAsUnreadable()
    {
        _isUnreadable = true;
        Drop();
    }

    private void Drop()
    {
        _isWanted = false;
        IsDropped = true;
        Body = new ByteWriter(InitialBytes);
    }
}
