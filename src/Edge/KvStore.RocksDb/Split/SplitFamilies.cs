using System.Buffers.Binary;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Makes the two column families of the split layout act as one key space (ADR 0080). Revisions only rise, so a new
/// file of values overlaps no other, and RocksDB never merges it. A tombstone would spoil that. So a deleted revision
/// gets a mark instead, which readers obey until the <see cref="ValueCleaner"/> has removed the value. Any thread.
/// </summary>
/// <remarks>
/// V-1: a value leaves the files only after its mark is flushed. Otherwise a crash, or a checkpoint, would bring back
///   the other rows of the revision without the value.
/// V-2: a mark is removed only if its value is gone, or in the batch that puts the revision again.
/// V-3: the marks in memory change at the instant at which their batch becomes visible.
/// Each <see cref="MarkWord"/> is stored among the other tables, where the prefix of revisions is free:
/// <c>R</c> group(16) → bits(8), big-endian.
/// </remarks>
internal sealed class SplitFamilies : IDisposable
{
    /// <summary>
    /// The most mark words that one batch removes. The store's writer waits for that batch, which takes about a
    /// millisecond.
    /// </summary>
    private const int RemovedWordsMax = 500;

    /// <summary>
    /// How much a record may grow in a native batch: it also names its family, and a deletion may become a mark word.
    /// </summary>
    private const int RecordGrowthBytes = 10;

    /// <summary>
    /// The reused batch has a memory table's size divided by this: 4 MiB, or less in a small memory budget. Only its
    /// used pages take memory.
    /// </summary>
    private const int KeptBatchesPerTable = 16;

    private readonly DatabaseHandle _database;
    private readonly WriteOptionsHandle _writeOptions;
    private readonly Action<StorageException>? _readFailed;
    private readonly Lock _writing = new();

    /// <summary>Usual writes reuse this batch. A new one would cost a page fault for each 4 KiB.</summary>
    private readonly WriteBatchHandle _keptBatch;
    private readonly int _keptBytesMax;
    private volatile DeletionMarks _marks;
    private volatile PendingMarks? _pending;

    /// <summary>Counts the deleted revisions that were put again. A member never does that.</summary>
    private long _revivals;

    /// <summary>The flushed marks, whose values a rewrite of files leaves out (V-1).</summary>
    private volatile DeletionMarks _removable = DeletionMarks.None;

    public SplitFamilies(DatabaseHandle database, WriteOptionsHandle writeOptions, RocksStoreOptions options)
    {
        _database = database;
        _writeOptions = writeOptions;
        _readFailed = options.ReadFailed;
        _marks = LoadMarks();
        _keptBytesMax = (int)(options.WriteBufferBytes / KeptBatchesPerTable);
        _keptBatch = new WriteBatchHandle(database, _keptBytesMax);
        database.ValueFilter!.Removes = key => _removable.Contains(key);
    }

    /// <summary>A reader must ask for the marks before it reads a value, because of V-2. This never waits.</summary>
    public DeletionMarks Marks =>
        _pending is { } pending && _database.Sequence > pending.SequenceBefore ? pending.Marks : _marks;

    /// <summary>Writes each record into its family. Returns true if the batch has changed any marks.</summary>
    public bool Write(StoreBatch batch)
    {
        var nativeBytes = batch.Length + (batch.Count * RecordGrowthBytes);
        using var large = nativeBytes > _keptBytesMax ? new WriteBatchHandle(_database, nativeBytes) : null;
        var native = large ?? _keptBatch;
        var changed = new Dictionary<UInt128, ulong>();
        lock (_writing)
        {
            native.Clear();
            for (var record = batch.Read(); record.MoveNext(); )
            {
                var isPut = record.Operation == StoreBatch.Operation.Put;
                var isRevision = RevisionKey.TryRead(record.Key, out var revision);
                if (isRevision)
                    UpdateMark(MarkWord.Of(revision), isPut, changed);
                if (isPut)
                    native.Put(_database.FamilyOf(record.Key), record.Key, record.Value);
                else if (!isRevision)
                    native.Delete(_database.FamilyOf(record.Key), record.Key);
            }

            Commit(native, changed);
        }

        return changed.Count > 0;
    }

    /// <summary>Implements <see cref="IOrderedStore.Scan"/>. The options must have the same upper bound.</summary>
    public IStoreScan Scan(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, ReadOptionsHandle options)
    {
        var endsBeforeValues = !to.IsEmpty && to.SequenceCompareTo(RevisionKey.TableStart) <= 0;
        if (endsBeforeValues || from.SequenceCompareTo(RevisionKey.TableEnd) >= 0)
            return new RocksScan(IteratorHandle.Open(_database.Tables, options), from, _readFailed);
        var endsInValues = !to.IsEmpty && to.SequenceCompareTo(RevisionKey.TableEnd) <= 0;
        var hasOnlyValues = endsInValues && RevisionKey.IsInTable(from);
        ColumnFamily[] families = hasOnlyValues ? [_database.Values] : [_database.Values, _database.Tables];
        while (true)
        {
            var marks = Marks;
            var iterators = IteratorHandle.OpenTogether(families, options);
            IStoreScan scan = new LiveValueScan(new RocksScan(iterators[0], from, _readFailed), marks);
            if (!hasOnlyValues)
                scan = new SplitScan(new RocksScan(iterators[1], from, _readFailed), scan);
            // If the marks have changed meanwhile, it is unknown which of them match the iterators.
            if (Marks == marks)
                return scan;
            scan.Dispose();
        }
    }

    /// <summary>Flushes, and then lets rewrites of files leave out the values that were deleted so far (V-1).</summary>
    public void FlushMarks()
    {
        DeletionMarks marks;
        long revivals;
        lock (_writing)
        {
            marks = _marks;
            revivals = _revivals;
        }

        _database.Flush();
        lock (_writing)
        {
            if (_revivals == revivals)
                _removable = marks;
        }
    }

    /// <summary>
    /// Removes the marks in [first, last] whose values are gone (V-2). It looks for the values, because RocksDB does
    /// not tell whether a rewrite was ended early.
    /// </summary>
    public void RemoveNeedlessMarks(UInt128 first, UInt128 last)
    {
        var needless = new Dictionary<UInt128, ulong>();
        DeletionMarks marks;
        long revivals;
        lock (_writing)
        {
            marks = _marks;
            revivals = _revivals;
        }

        foreach (var word in marks.Within(first, last))
            needless.Add(word.Group, word.Bits);
        if (needless.Count == 0)
            return;
        ExcludeStoredValues(needless, first, last);
        foreach (var words in needless.Chunk(RemovedWordsMax))
        {
            using var native = new WriteBatchHandle(_database, reservedBytes: 0);
            lock (_writing)
            {
                if (_revivals != revivals)
                    return;
                Commit(native, words.ToDictionary(word => word.Key, word => _marks.BitsOf(word.Key) & ~word.Value));
            }
        }
    }

    /// <summary>Scans the values in [first, last], including the dead values that are still stored.</summary>
    public RocksScan ScanStoredValues(UInt128 first, UInt128 last)
    {
        Span<byte> from = stackalloc byte[RevisionKey.Bytes];
        RevisionKey.Write(first, from);
        var afterLast = new byte[RevisionKey.Bytes + 1];
        RevisionKey.Write(last, afterLast);
        return ScanFamily(_database.Values, from, afterLast);
    }

    /// <summary>Ends the permission that <see cref="FlushMarks"/> gave, which frees the memory of old marks.</summary>
    public void KeepAllValues() => _removable = DeletionMarks.None;

    public void Dispose() => _keptBatch.Dispose();

    private void UpdateMark(MarkWord mark, bool isPut, Dictionary<UInt128, ulong> changed)
    {
        if (!changed.TryGetValue(mark.Group, out var bits))
            bits = _marks.BitsOf(mark.Group);
        if (!isPut)
        {
            changed[mark.Group] = bits | mark.Bits;
            return;
        }

        // A revision stays in _removable for a while after its mark is gone, so check both the current and the
        // removable marks.
        if (((bits | _removable.BitsOf(mark.Group)) & mark.Bits) == 0)
            return;
        changed[mark.Group] = bits & ~mark.Bits;
        _revivals++;
        KeepAllValues();
    }

    /// <summary>Writes the batch together with the changed words (V-3).</summary>
    private void Commit(WriteBatchHandle native, Dictionary<UInt128, ulong> changed)
    {
        foreach (var (group, bits) in changed)
            AddWord(native, new MarkWord(group, bits));
        if (changed.Count > 0)
            _pending = new PendingMarks(_marks.With(changed), _database.Sequence);
        try
        {
            _database.Write(_writeOptions, native);
            _marks = _pending?.Marks ?? _marks;
        }
        finally
        {
            _pending = null;
        }
    }

    private void AddWord(WriteBatchHandle native, MarkWord word)
    {
        Span<byte> key = stackalloc byte[RevisionKey.Bytes];
        Span<byte> value = stackalloc byte[sizeof(ulong)];
        RevisionKey.Write(word.Group, key);
        BinaryPrimitives.WriteUInt64BigEndian(value, word.Bits);
        if (word.Bits == 0)
            native.Delete(_database.Tables, key);
        else
            native.Put(_database.Tables, key, value);
    }

    private DeletionMarks LoadMarks()
    {
        var words = new List<MarkWord>();
        using var scan = ScanFamily(_database.Tables, RevisionKey.TableStart, RevisionKey.TableEnd);
        while (scan.MoveNext())
        {
            if (!RevisionKey.TryRead(scan.Key, out var group) || scan.Value.Length != sizeof(ulong))
                throw new StorageException(StorageFailure.Corrupt, "the store has a malformed deletion mark");
            words.Add(new MarkWord(group, BinaryPrimitives.ReadUInt64BigEndian(scan.Value)));
        }

        return new DeletionMarks([.. words]);
    }

    private void ExcludeStoredValues(Dictionary<UInt128, ulong> bitsByGroup, UInt128 first, UInt128 last)
    {
        using var scan = ScanStoredValues(first, last);
        while (scan.MoveNext())
        {
            if (!RevisionKey.TryRead(scan.Key, out var revision))
                continue;
            var stored = MarkWord.Of(revision);
            if (bitsByGroup.TryGetValue(stored.Group, out var bits))
                bitsByGroup[stored.Group] = bits & ~stored.Bits;
        }
    }

    private RocksScan ScanFamily(ColumnFamily family, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        using var options = new ReadOptionsHandle(to, fillCache: false, aheadBytes: 0);
        return new RocksScan(IteratorHandle.Open(family, options), from, _readFailed);
    }

    /// <summary>The marks of the batch that is being written. RocksDB's sequence rises when it is visible.</summary>
    private sealed record PendingMarks(DeletionMarks Marks, ulong SequenceBefore);
}
