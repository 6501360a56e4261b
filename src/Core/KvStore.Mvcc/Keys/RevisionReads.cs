using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Reads stored pairs one by one. If pairs are read in the order in which they were written, a scan steps from one to
/// the next, at a tenth of the cost of a search. An example is a comparison of many values. One caller at a time; an
/// open scan is held until the end. This is a struct, so that reading one key allocates nothing; do not copy it.
/// </summary>
/// <remarks>
/// A scan sees the store at the time of its opening, which is never older than the reader's state. Stored pairs never
/// change, so the scan finds every pair that the reader can reach.
/// </remarks>
internal struct RevisionReads(IOrderedStore store) : IDisposable
{
    /// <summary>
    /// A scan is opened after this many reads in a row of adjacent revisions. Opening it costs about ten lookups.
    /// </summary>
    private const int NearBeforeScan = 8;

    /// <summary>
    /// A scan advances at most this many rows to reach a pair. Beyond that a lookup, which costs ten steps, is cheaper.
    /// </summary>
    private const int StepsMax = 8;

    private static readonly byte[] _afterRevisions = [StoreKeys.RevisionTable + 1];

    private ItemRevision _last;
    private int _near;
    private IStoreScan? _scan;

    /// <summary>If true, <see cref="TryCopy"/> throws for a pair that is only on disk, instead of blocking.</summary>
    public bool StaysInMemory { get; set; }

    /// <summary>Appends the pair. If it does not exist, returns false and appends nothing.</summary>
    public bool TryCopy(ItemRevision revision, ByteWriter destination)
    {
        Span<byte> key = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(key, revision);
        if (!StaysInMemory)
            return TryCopyAdjacent(revision, destination) || store.TryGet(key, destination);
        if (!TryCopyFromMemory(revision, destination))
            throw new StorageException(StorageFailure.NotInMemory, "the pair is on disk");
        return true;
    }

    public readonly bool TryCopyFromMemory(ItemRevision revision, ByteWriter destination)
    {
        Span<byte> key = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(key, revision);
        return store.TryGetFromMemory(key, destination);
    }

    /// <summary>
    /// Closes the store scan. The next read reopens it at once if its revision is adjacent to the last one read.
    /// </summary>
    public void Pause()
    {
        _scan?.Dispose();
        _scan = null;
    }

    public void Dispose() => EndScan();

    /// <summary>
    /// Appends the pair if it continues a run of adjacent revisions. Otherwise returns false and appends nothing.
    /// </summary>
    private bool TryCopyAdjacent(ItemRevision revision, ByteWriter destination)
    {
        var isNear = revision > _last && revision.Main.Value - _last.Main.Value <= 1;
        _last = revision;
        if (!isNear)
            EndScan();
        else if (_near < NearBeforeScan)
            _near++;
        else
            return TryStep(revision, destination);
        return false;
    }

    private bool TryStep(ItemRevision revision, ByteWriter destination)
    {
        Span<byte> key = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(key, revision);
        _scan ??= store.Scan(key, _afterRevisions);
        for (var steps = 0; steps < StepsMax && _scan.MoveNext(); steps++)
        {
            var order = _scan.Key.SequenceCompareTo(key);
            if (order < 0)
                continue;
            if (order > 0)
                break;
            destination.Write(_scan.Value);
            return true;
        }

        // The scan has passed the pair or is too far from it, so fall back to point lookups.
        EndScan();
        return false;
    }

    private void EndScan()
    {
        _near = 0;
        Pause();
    }
}
