using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// The state of the store when the view was opened. Any thread, no locks, cheap to open. While it is open, all index
/// nodes, records and stored revisions that it can reach are kept, so close it soon.
/// </summary>
/// <remarks>
/// The sweep of a later compaction starts only when all earlier views are closed
/// (<see cref="SweepProgress.WaitingForViews"/>). So a view that is open for long (for a snapshot or a hash) delays the
/// sweep, but not the compaction itself. One caller at a time. Closing twice is allowed; reading after closing is not.
/// </remarks>
public sealed class MvccView : MvccReader, IDisposable
{
    private readonly IndexSlabs _slabs;
    private readonly IOrderedStore _store;
    private FrequentPairs? _frequent;
    private RevisionReads _reads;
    private IndexVersion? _version;

    internal MvccView(IndexSlabs slabs, IOrderedStore store, FrequentPairs frequent, IndexVersion held)
        : base(slabs)
    {
        _slabs = slabs;
        _store = store;
        _frequent = frequent;
        _reads = new RevisionReads(store);
        _version = held;
    }

    public override Revision Current => Version.Current;

    public override Revision Compacted => Version.Compacted;

    /// <summary>The number of open views of the same state, including this one; for metrics.</summary>
    public int OpenViews => Version.Readers;

    /// <summary>A few milliseconds for cached pairs. Their keys and places fit a small pooled array.</summary>
    internal override int StepPairsMax => 2048;

    private protected override IndexRoot Root => Version.Root;

    private IndexVersion Version
    {
        get
        {
            var version = _version;
            Check.That(version is not null, "a view is not read after it is closed");
            return version;
        }
    }

    /// <summary>
    /// Only a view's first read uses the cache of frequent pairs, so that a large range cannot evict keys that clients
    /// read singly.
    /// </summary>
    internal override void CopyPair(PairAddress pair, ByteWriter destination)
    {
        Check.That(pair.Revision.Main <= Current, "a view reads only revisions up to its own");
        var frequent = _frequent;
        _frequent = null;
        if (frequent?.TryCopy(pair.Revision, destination) == true)
            return;
        var start = destination.WrittenCount;
        base.CopyPair(pair, destination);
        frequent?.OnMissed(pair.Revision, destination.WrittenSpan[start..]);
    }

    public override bool TryCopyKeyValue(ItemRevision revision, ByteWriter destination)
    {
        Check.That(revision.Main <= Current, "a view reads only revisions up to its own");
        return _reads.TryCopy(revision, destination);
    }

    /// <summary>
    /// Like <see cref="TryCopyKeyValue"/>, but never waits for the disk. False does not mean that the pair is missing.
    /// </summary>
    public bool TryCopyFromMemory(ItemRevision revision, ByteWriter destination)
    {
        Check.That(revision.Main <= Current, "a view reads only revisions up to its own");
        return _reads.TryCopyFromMemory(revision, destination);
    }

    /// <summary>
    /// Releases the store scan, so the view pins no buffers, memtables or files. Call this before waiting for a slow
    /// client.
    /// </summary>
    public void PauseList() => _reads.Pause();

    /// <summary>
    /// From now on, reading a pair that is only on disk fails with <see cref="StorageFailure.NotInMemory"/> instead of
    /// blocking.
    /// </summary>
    public void StayInMemory() => _reads.StaysInMemory = true;

    /// <summary>
    /// Appends the events of some keys in [from, to] in revision order to <paramref name="events"/>, until one of the
    /// limits is reached. It reads only whole revisions, and at least one. Returns the first revision that was not read
    /// (to + 1 after the last one). <paramref name="from"/> must not be below <see cref="MvccReader.Compacted"/>, and
    /// <paramref name="to"/> not above <see cref="MvccReader.Current"/>.
    /// </summary>
    public Revision ReadEvents(
        WantedKeys keys,
        Revision from,
        Revision to,
        int revisionsMax,
        long bytesMax,
        bool withPrevious,
        List<KeyEvent> events
    )
    {
        Check.That(
            from >= Compacted && to <= Current,
            "history is read between the compacted and the current revision"
        );
        var reading = new HistoryReading(_slabs, Version, _store, revisionsMax, bytesMax, withPrevious);
        return reading.Read(keys, from, to, events);
    }

    /// <summary>Starts etcd's hash of the key space.</summary>
    /// <param name="at">A revision in [Compacted, Current]; zero means the current revision.</param>
    /// <param name="isForMembers">
    /// Leaves out the record of a restore's revision bump, which stores of releases up to 0.2.1037 may lack.
    /// </param>
    public KvHash BeginHash(Revision at, bool isForMembers = false)
    {
        var revision = at == Revision.Zero ? Current : at;
        Check.That(
            revision >= Compacted && revision <= Current,
            "the hashed revision is between the compacted and the current one"
        );
        var bump = isForMembers ? Revision.Zero : StoredRevisions.ReadBump(_store);
        return new KvHash(new IndexedHistory(this), _store, revision, bump);
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _version, null) is not { } version)
            return;
        _reads.Dispose();
        version.Release();
    }

    /// <summary>A view that stays in memory reads each pair alone, because a batch may wait for the disk.</summary>
    internal override bool MayReadLater(PairAddress pair)
    {
        Check.That(pair.Revision.Main <= Current, "a view reads only revisions up to its own");
        return !_reads.StaysInMemory;
    }

    internal override bool TryCopyMany(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        Check.That(_version is not null, "a view is not read after it is closed");
        return _store.TryGetMany(keys, places, destination);
    }
}
