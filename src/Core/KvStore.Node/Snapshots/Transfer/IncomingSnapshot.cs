using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// One snapshot that is being received. The record with the consistent index is written last, because a store without
/// it is incomplete and never used.
/// </summary>
internal sealed class IncomingSnapshot(MemberId from, SnapshotPart.Manifest manifest, string path, IOrderedStore store)
    : IDisposable
{
    private readonly StoreBatch _batch = new();
    private readonly ChunkCompression _compression = new();

    /// <summary>The start of a record that continues in the next chunk.</summary>
    private readonly ByteWriter _unfinished = new(0);
    private readonly ByteWriter _lastKey = new();
    private uint _sum;

    /// <summary>
    /// A checksum to which key index records and key-value records contribute amounts that cancel out. It ends at zero
    /// if the index matches the key-value records.
    /// </summary>
    private long _balance;

    /// <summary>The highest revision in the records.</summary>
    private Revision _last = new(1);

    public MemberId From { get; } = from;

    public ulong Id { get; } = manifest.Id;

    public Term Term { get; } = manifest.Term;

    public SnapshotMetadata Snapshot { get; } = manifest.Snapshot;

    public string Path { get; } = path;

    public IOrderedStore Store { get; } = store;

    /// <summary>The fetch of a repair that has asked for this snapshot, or null if the snapshot is for raft.</summary>
    public StoreFetch? Fetch { get; init; }

    public ulong Next { get; private set; }

    /// <summary>The size of the written records.</summary>
    public long Bytes { get; private set; }

    public Instant LastProgress { get; set; }

    /// <summary>
    /// True if the other snapshot comes from a later leader, or is a later attempt of the same sender, whose IDs rise
    /// within a term.
    /// </summary>
    public bool IsSupersededBy(MemberId sender, SnapshotPart.Manifest other) =>
        other.Term > Term || (other.Term == Term && sender == From && other.Id > Id);

    /// <summary>Frees the decompressor, but leaves the store open, because it may become the member's store.</summary>
    public void Dispose() => _compression.Dispose();

    /// <summary>Writes the next chunk. False if the chunk is damaged, or its keys do not ascend.</summary>
    public bool TryWrite(SnapshotPart.Chunk chunk)
    {
        if (!_compression.TryRead(chunk, out var records))
            return false;
        _sum = Crc32C.Append(_sum, records);
        if (_sum != chunk.Sum)
            return false;
        _batch.Clear();
        var length = records.Length;
        if (_unfinished.WrittenCount > 0)
        {
            _unfinished.Write(records);
            records = _unfinished.WrittenSpan;
        }

        while (SnapshotContents.TryTake(ref records, out var key, out var value))
        {
            if (key.SequenceCompareTo(_lastKey.WrittenSpan) <= 0)
                return false;
            _lastKey.Clear();
            _lastKey.Write(key);
            if (!key.SequenceEqual(MetaRecords.ConsistentKey))
                _batch.Put(key, value);
            if (!StoredRevisions.TryBalance(key, value, out var balance, out var revision))
                return false;
            _balance += balance;
            _last = revision > _last ? revision : _last;
        }

        if (records.Length > (chunk.IsLast ? 0 : RequestSizes.FrameBytesMax))
            return false;
        KeepUnfinished(records);
        if (_batch.Count > 0)
            Store.WriteSorted(_batch);
        Next++;
        Bytes += length;
        return true;
    }

    private void KeepUnfinished(ReadOnlySpan<byte> rest)
    {
        if (rest.Length == _unfinished.WrittenCount)
            return;
        var kept = rest.ToArray();
        _unfinished.Release();
        _unfinished.Write(kept);
    }

    /// <summary>
    /// Makes the store durable and complete. False if its data does not match the manifest, or would be unreadable at
    /// startup. Such a store must never become the member's store, because every later start would fail.
    /// </summary>
    /// <param name="current">This member's current revision. The snapshot must not be older.</param>
    public bool TryFinish(Revision current)
    {
        Store.Flush();
        if (_balance != 0 || !SnapshotContents.IsReadable(Store, Snapshot.Membership))
            return false;
        // The snapshot must not be older than this member's data. Check the compacted revision too, because compaction
        // may have removed the newest records.
        if (_last < current && StoredRevisions.ReadCompaction(Store).Scheduled < current)
            return false;
        _batch.Clear();
        MetaRecords.PutConsistent(_batch, Snapshot.Index, Snapshot.Term);
        Store.Write(_batch);
        Store.Flush();
        return true;
    }
}
