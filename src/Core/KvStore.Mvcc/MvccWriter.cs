using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// The only writer of the store, on the Apply thread. It collects transactions in one batch. <see cref="Commit"/>
/// writes the batch to the store and publishes it, each in one step. As a reader, it sees its own uncommitted changes.
/// </summary>
/// <remarks>
/// A transaction cannot be undone. The caller must check everything that could refuse it before the first change. After
/// an unexpected error the process stops, and nothing of the batch is in the store (M5).
/// </remarks>
public sealed class MvccWriter : MvccReader
{
    /// <summary>
    /// The most bytes that a put's two store rows take besides key and value: prefixes, numbers and lengths.
    /// </summary>
    private const int PutBytesMax = 160;

    /// <summary>
    /// The most bytes that a deletion's two store rows take besides the key. They hold fewer numbers than a put's.
    /// </summary>
    private const int DeleteBytesMax = 64;

    /// <summary>
    /// The lists of events and deleted keys are reused up to this capacity, about 1 MiB each. Only a large deletion
    /// needs more.
    /// </summary>
    private const int KeptEventsMax = 16_384;

    private readonly StoreState _state;
    private readonly IndexSlabs _slabs;
    private readonly EventBlocks _blocks;
    private readonly List<KeyEvent> _events = [];
    private readonly List<DeletedKey> _deleted = [];
    private readonly ByteWriter _keyKey = new();
    private bool _inTxn;
    private int _nextSub;
    private WriteCounts _counts;

    internal MvccWriter(StoreState state, MvccOptions options)
        : base(state.Slabs)
    {
        _state = state;
        _slabs = state.Slabs;
        _blocks = new EventBlocks(options.EventBlockBytes);
        ChangeBytesMax = options.ChangeBytesMax;
    }

    /// <summary>The revision of the last transaction, or of the current one if it has changed something.</summary>
    public override Revision Current => _nextSub > 0 ? _state.Current.Next : _state.Current;

    public override Revision Compacted => _state.Scheduled;

    /// <summary>
    /// The store batch of the current apply batch. The state machine adds its own records to it before
    /// <see cref="Commit"/>.
    /// </summary>
    public StoreBatch Batch { get; } = new();

    /// <summary>The changes of keys since the last commit. Valid until the next change.</summary>
    public ReadOnlySpan<KeyEvent> BatchEvents => System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_events);

    /// <summary>
    /// The size of all stored key-value pairs in bytes, including old versions that the sweep has not removed yet.
    /// Differs between members.
    /// </summary>
    public long RetainedBytes => _state.RetainedBytes;

    /// <summary>The memory of the index. Differs between members.</summary>
    public IndexMemory Memory
    {
        get
        {
            var superseded = (long)_state.Superseded.Count * SupersededQueue.EntryBytes;
            var live = Root.Height == 0 ? _slabs.Leaves[Root.Node].LiveCount : _slabs.Inners[Root.Node].Total().Live;
            return new IndexMemory(
                _slabs.UsedBytes + superseded,
                _slabs.AllocatedBytes + superseded,
                live,
                _slabs.Keys.UsedBytes
            )
            {
                OldVersions = _state.Superseded.Count,
            };
        }
    }

    public WriteCounts Counts => _counts;

    /// <summary>
    /// Counts each key that is read or changed as progress, so that a command with a million keys is not mistaken for a
    /// hang.
    /// </summary>
    public WorkMeter Meter { get; set; } = new();

    /// <summary>
    /// The <see cref="Meter"/> sees progress only between steps. From a cloud volume, this many pairs take less than a
    /// tenth of a second.
    /// </summary>
    internal override int StepPairsMax => 256;

    private protected override IndexRoot Root => _state.Tree.Root;

    /// <summary>
    /// The maximum number of bytes that one command may add to the batch. The caller must check this before the first
    /// change.
    /// </summary>
    public long ChangeBytesMax { get; }

    /// <summary>
    /// The maximum number of bytes that a put adds to the batch, including a later deletion of the key in the same
    /// command.
    /// </summary>
    public static long BytesOfPut(int keyBytes, long valueBytes) =>
        PutBytesMax + (2L * keyBytes) + valueBytes + BytesOfDelete(keyBytes);

    /// <summary>
    /// The maximum number of bytes that the deletion of one key adds to the batch. The key counts twice: it is written
    /// to the revision table and to the key table.
    /// </summary>
    public static long BytesOfDelete(int keyBytes) => DeleteBytesMax + (2L * keyBytes);

    /// <summary>
    /// The maximum number of bytes that the deletion of a range adds to the batch. To compute it, all keys of the range
    /// are read.
    /// </summary>
    public long BytesOfDelete(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        if (end.IsEmpty)
            return BytesOfDelete(key.Length);
        var bytes = 0L;
        for (var cursor = Seek(key, end, Revision.Zero); cursor.MoveNext(); )
            bytes += BytesOfDelete(cursor.Key.Length);
        return bytes;
    }

    /// <summary>Starts a transaction. It gets a new main revision only if it changes something.</summary>
    public void BeginTxn()
    {
        Check.That(!_inTxn, "transactions do not overlap");
        _inTxn = true;
    }

    /// <summary>
    /// Reserves room for the events of many changes. Growing the list by doubling would need three times its memory.
    /// </summary>
    public void ExpectChanges(int count) => _events.EnsureCapacity(_events.Count + count);

    public PutOutcome Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, LeaseId lease)
    {
        Check.That(_inTxn && !key.IsEmpty, "a put is part of a transaction and has a key");
        _counts = _counts with { Puts = _counts.Puts + 1, PutBytes = _counts.PutBytes + key.Length + value.Length };
        var newest = NewestOf(key, out var previous);
        var record = new VersionRecord
        {
            Main = _state.Current.Next.Value,
            Sub = _nextSub++,
            Created = previous?.Created.Value ?? _state.Current.Next.Value,
            Version = (previous?.Version ?? 0) + 1,
            Lease = lease.Value,
            Previous = newest,
        };
        record.StoredBytes = KeyValueWire.SizeOf(key, in record, value);
        var pair = _blocks.Take(record.StoredBytes);
        KeyValueWire.Write(pair.Span, key, in record, value);
        AddToBatch(key, in record, pair.Span);
        AddToIndex(key, in record);
        var revision = MetaOf(in record).Modified;
        _events.Add(
            new KeyEvent(KeyEventType.Put, revision, KeyIn(pair), pair, IndexSearch.VersionBefore(_slabs, in record))
        );
        return new PutOutcome(revision, previous);
    }

    /// <summary>
    /// Deletes the live keys of a range. Returns them in key order, in a list that the next call reuses.
    /// </summary>
    public IReadOnlyList<DeletedKey> DeleteRange(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        Check.That(_inTxn, "a delete is part of a transaction");
        _counts = _counts with { DeleteRanges = _counts.DeleteRanges + 1 };
        _deleted.Clear();
        if (!end.IsEmpty)
        {
            var count = (int)Count(key, end, Revision.Zero);
            _deleted.EnsureCapacity(count);
            ExpectChanges(count);
        }

        // Find all keys first and delete them afterwards, because a cursor is invalid after a change.
        for (var cursor = Seek(key, end, Revision.Zero); cursor.MoveNext(); )
        {
            var pair = _blocks.Take(KeyValueWire.SizeOfDeleted(cursor.Key, _state.Current.Next.Value, out _));
            KeyValueWire.WriteDeleted(pair.Span, cursor.Key, _state.Current.Next.Value);
            var deletedKey = KeyIn(pair);
            _deleted.Add(new DeletedKey(deletedKey, cursor.Version));
            var revision = new ItemRevision(_state.Current.Next, _nextSub + _deleted.Count - 1);
            var previous = VersionBeforeTxn(cursor.Key, cursor.Version);
            _events.Add(new KeyEvent(KeyEventType.Delete, revision, deletedKey, pair, previous));
        }

        for (var i = 0; i < _deleted.Count; i++)
            Delete(_deleted[i], _events[_events.Count - _deleted.Count + i].KeyValue.Span);
        return _deleted;
    }

    public TxnResult EndTxn()
    {
        Check.That(_inTxn, "only an open transaction is ended");
        _inTxn = false;
        var changed = _nextSub > 0;
        if (changed)
            _state.Current = _state.Current.Next;
        _nextSub = 0;
        return new TxnResult(_state.Current, changed);
    }

    /// <summary>
    /// Adds a compaction to the batch. The writer can no longer read lower revisions from now on, and new views cannot
    /// after the commit. Call this only between transactions, with a revision in (Compacted, Current].
    /// <see cref="MvccStore.Sweep"/> removes the old versions.
    /// </summary>
    public void ScheduleCompact(Revision revision)
    {
        Check.That(
            !_inTxn && revision > Compacted && revision <= Current,
            "a compaction is above the last one and not above the current revision"
        );
        MetaRecords.PutRevision(Batch, MetaRecords.ScheduledKey, revision);
        _state.Scheduled = revision;
    }

    /// <summary>
    /// Writes the batch to the store in one write and publishes the new state. Not allowed within a transaction.
    /// </summary>
    public CommittedBatch Commit()
    {
        Check.That(!_inTxn, "a batch contains only complete transactions");
        var before = _state.Versions.Published.Current;
        Meter.Count(1);
        if (Batch.Count > 0)
            _state.Store.Write(Batch);
        Batch.Clear();
        _state.Publish();
        var committed = new CommittedBatch(before, _state.Current, _events.ToArray());
        _events.Clear();
        _deleted.Clear();
        if (_events.Capacity > KeptEventsMax)
        {
            _events.Capacity = 0;
            _deleted.Capacity = 0;
        }
        return committed;
    }

    public override bool TryCopyKeyValue(ItemRevision revision, ByteWriter destination)
    {
        if (revision.Main > _state.Versions.Published.Current)
            return TryCopyPending(revision, destination);
        Meter.Count(1);
        Span<byte> key = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(key, revision);
        return _state.Store.TryGet(key, destination);
    }

    /// <summary>The pairs of the open batch are not in the store yet.</summary>
    internal override bool MayReadLater(PairAddress pair) => pair.Revision.Main <= _state.Versions.Published.Current;

    internal override bool TryCopyMany(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        Meter.Count(places.Length);
        return _state.Store.TryGetMany(keys, places, destination);
    }

    /// <summary>True if no batch is open. The sweep writes only between batches.</summary>
    internal bool IsIdle => !_inTxn && Batch.Count == 0 && _state.Scheduled == _state.Versions.Published.Compacted;

    private protected override void BeforeRange(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) =>
        Meter.Expect(Count(key, end, Revision.Zero));

    private uint NewestOf(ReadOnlySpan<byte> key, out KeyVersion? previous)
    {
        previous = null;
        if (!IndexSearch.TryFind(_slabs, _state.Tree.Root, key, out var newest))
            return 0;
        if (!_slabs.Records[newest].IsTombstone)
            previous = MetaOf(in _slabs.Records[newest]);
        return newest;
    }

    private PairAddress? VersionBeforeTxn(ReadOnlySpan<byte> key, in KeyVersion live)
    {
        if (live.Modified.Main <= _state.Current)
            return live.Address;
        // The key was put and then deleted in the same transaction.
        var deletion = new VersionRecord { Main = _state.Current.Next.Value, Previous = NewestOf(key, out _) };
        return IndexSearch.VersionBefore(_slabs, in deletion);
    }

    private void Delete(in DeletedKey deleted, ReadOnlySpan<byte> pair)
    {
        var key = deleted.Key.Span;
        KeyValueWire.SizeOfDeleted(key, _state.Current.Next.Value, out var storedBytes);
        var record = new VersionRecord
        {
            Main = _state.Current.Next.Value,
            Sub = _nextSub++,
            StoredBytes = storedBytes,
            Previous = NewestOf(key, out _),
        };
        AddToBatch(key, in record, pair[..storedBytes]);
        AddToIndex(key, in record);
    }

    private void AddToBatch(ReadOnlySpan<byte> key, in VersionRecord record, ReadOnlySpan<byte> stored)
    {
        var revision = MetaOf(in record).Modified;
        Span<byte> revisionKey = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(revisionKey, revision);
        Meter.CountBytes(stored.Length);
        Batch.Put(revisionKey, stored);
        StoreKeys.WriteKeyKey(_keyKey, key, revision);
        Span<byte> metadata = stackalloc byte[KeyTableRow.BytesMax];
        Batch.Put(_keyKey.WrittenSpan, metadata[..KeyTableRow.Write(metadata, in record)]);
    }

    private void AddToIndex(ReadOnlySpan<byte> key, in VersionRecord record)
    {
        var number = _slabs.Records.Take();
        _slabs.Records[number] = record;
        if (record.Previous != 0)
            _slabs.Records[record.Previous].Next = number;
        var keyReference = _state.Tree.Put(key, number);
        if (record.Previous != 0)
            _state.Superseded.Add(new SupersededQueue.Entry(record.Main, number, keyReference));
        _state.RetainedBytes += record.StoredBytes;
    }

    private static ReadOnlyMemory<byte> KeyIn(ReadOnlyMemory<byte> pair) => pair[KeyValueWire.KeyOf(pair.Span, out _)];

    private bool TryCopyPending(ItemRevision revision, ByteWriter destination)
    {
        // The events of the batch are in revision order.
        int low = 0,
            high = _events.Count;
        while (low < high)
        {
            var middle = (low + high) >> 1;
            if (_events[middle].Revision < revision)
                low = middle + 1;
            else
                high = middle;
        }

        if (low == _events.Count || _events[low].Revision != revision)
            return false;
        destination.Write(_events[low].KeyValue.Span);
        return true;
    }
}

/// <summary>The changes of one apply batch. Immutable and thread-safe.</summary>
/// <param name="Before">The store's revision before the batch.</param>
/// <param name="After">
/// The store's revision after the batch; equal to <paramref name="Before"/> if no key changed.
/// </param>
/// <param name="Events">The changes of (Before, After], in revision order.</param>
public sealed record CommittedBatch(Revision Before, Revision After, ReadOnlyMemory<KeyEvent> Events);

/// <summary>The memory of the index in bytes.</summary>
/// <param name="UsedBytes">For all keys and versions that are not compacted.</param>
/// <param name="AllocatedBytes">Also the space that compactions have freed for later keys.</param>
/// <param name="LiveKeys">The number of keys that are not deleted.</param>
/// <param name="KeyBytes">The part of <paramref name="UsedBytes"/> that holds the keys themselves.</param>
public readonly record struct IndexMemory(long UsedBytes, long AllocatedBytes, long LiveKeys, long KeyBytes)
{
    /// <summary>Roughly the number of versions that a compaction could remove.</summary>
    public long OldVersions { get; init; }
}

/// <summary>The result of a put. <see cref="Previous"/> is null if the key did not exist.</summary>
public readonly record struct PutOutcome(ItemRevision Modified, KeyVersion? Previous);

/// <summary>The store's revision after a transaction, and whether the transaction changed anything.</summary>
public readonly record struct TxnResult(Revision Revision, bool Changed);

/// <summary>The number of operations since the store was opened, including replayed entries; for metrics.</summary>
/// <param name="Puts">Keys written.</param>
/// <param name="PutBytes">The size of their keys and values in bytes.</param>
/// <param name="DeleteRanges">The number of delete operations; each may have deleted any number of keys.</param>
public readonly record struct WriteCounts(long Puts, long PutBytes, long DeleteRanges);

/// <summary>A deleted key and its last version. The key's bytes stay valid as long as they are in use.</summary>
public readonly record struct DeletedKey(ReadOnlyMemory<byte> Key, KeyVersion Previous);
