using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Reads keys, their versions, their number and their stored pairs, at the latest or a past revision. There are two
/// readers: a published <see cref="MvccView"/>, and the <see cref="MvccWriter"/> within its batch.
/// </summary>
/// <remarks>
/// The parameter <c>at</c> is <see cref="Revision.Zero"/> for the latest revision, or lies in [<see cref="Compacted"/>,
/// <see cref="Current"/>]. The caller must refuse all other revisions with etcd's error. A range is [key, end). An
/// empty end means a single key; an end of one zero byte means "no upper bound".
/// </remarks>
public abstract class MvccReader
{
    private readonly IndexSlabs _slabs;

    private protected MvccReader(IndexSlabs slabs) => _slabs = slabs;

    public abstract Revision Current { get; }

    /// <summary>The revision of the last compaction; zero if there was none. Lower revisions cannot be read.</summary>
    public abstract Revision Compacted { get; }

    private protected abstract IndexRoot Root { get; }

    /// <summary>Finds the live version of a key at a revision. False if the key did not exist then.</summary>
    public bool TryGet(ReadOnlySpan<byte> key, Revision at, out KeyVersion version)
    {
        var main = MainOf(at);
        if (
            IndexSearch.TryFind(_slabs, Root, key, out var newest)
            && IndexSearch.TryResolve(_slabs, newest, main, out var record)
        )
        {
            version = MetaOf(in _slabs.Records[record]);
            return true;
        }

        version = default;
        return false;
    }

    /// <summary>
    /// The live key at a position in key order, at the latest revision, in O(log n). The position starts at 0, and
    /// counts keys, or bytes as <see cref="Measure"/> does. It must be below their total.
    /// </summary>
    public ReadOnlySpan<byte> KeyAt(long position, bool inBytes) => IndexSelect.KeyAt(_slabs, Root, position, inBytes);

    /// <summary>Iterates over the live keys of a range at a revision, in ascending order.</summary>
    public KeyCursor Seek(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end, Revision at)
    {
        if (!end.IsEmpty)
            BeforeRange(key, end);
        return new KeyCursor(_slabs, Root, key, end, MainOf(at));
    }

    /// <summary>
    /// The number of live keys in a range. The cost is O(log n) at the latest revision. At a past one, it also depends
    /// on the number of later creations and deletions.
    /// </summary>
    public long Count(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end, Revision at)
    {
        if (end.IsEmpty)
            return IndexSearch.Contains(_slabs, Root, key, MainOf(at)) ? 1 : 0;
        var range = new KeyBounds(key, end);
        return IndexSearch.Count(_slabs, Root, in range, MainOf(at));
    }

    /// <summary>
    /// The live keys of a range and their bytes, at the latest revision. The cost is O(log n). All members get the same
    /// result.
    /// </summary>
    public RangeSize Measure(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        if (!end.IsEmpty)
            return IndexSizes.Measure(_slabs, Root, new KeyBounds(key, end));
        return IndexSearch.TryFind(_slabs, Root, key, out var newest) && !_slabs.Records[newest].IsTombstone
            ? new RangeSize(1, KeyValueWire.LiveBytes(key.Length, in _slabs.Records[newest]))
            : default;
    }

    /// <summary>
    /// Appends the stored <c>mvccpb.KeyValue</c> of a version that this reader returned:
    /// <see cref="KeyVersion.StoredBytes"/> bytes, without tag and length.
    /// </summary>
    public void CopyKeyValue(in KeyVersion version, ByteWriter destination) => CopyPair(version.Address, destination);

    /// <summary>
    /// Appends the stored pair of a revision. If compaction has removed it, returns false and appends nothing.
    /// </summary>
    public abstract bool TryCopyKeyValue(ItemRevision revision, ByteWriter destination);

    internal virtual void CopyPair(PairAddress pair, ByteWriter destination)
    {
        var start = destination.WrittenCount;
        Check.That(TryCopyKeyValue(pair.Revision, destination), "every version that a reader can reach is stored");
        Check.That(
            destination.WrittenCount - start == pair.Bytes,
            "the index has the correct length of the stored pair"
        );
    }

    /// <summary>The most pairs for one call of <see cref="TryCopyMany"/>.</summary>
    internal abstract int StepPairsMax { get; }

    /// <summary>True if <see cref="TryCopyMany"/> may read this pair.</summary>
    internal abstract bool MayReadLater(PairAddress pair);

    /// <inheritdoc cref="IOrderedStore.TryGetMany"/>
    internal abstract bool TryCopyMany(
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination
    );

    internal static KeyVersion MetaOf(in VersionRecord record) =>
        new(
            new ItemRevision(new Revision(record.Main), record.Sub),
            new Revision(record.Created),
            record.Version,
            new LeaseId(record.Lease),
            record.StoredBytes
        );

    private protected virtual void BeforeRange(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) { }

    /// <summary>
    /// Converts a revision to the number that index searches take, and asserts that it is readable. A read below the
    /// compacted revision could reach freed memory.
    /// </summary>
    private protected long MainOf(Revision at)
    {
        if (at == Revision.Zero || at == Current)
            return IndexSearch.Latest;
        Check.That(
            at >= Compacted && at < Current,
            "a past revision is read between the compacted and the current one"
        );
        return at.Value;
    }
}

/// <summary>The index's data about one version of a key, without its value.</summary>
/// <param name="Modified">
/// The revision that wrote the version. It is also the address of the stored <c>mvccpb.KeyValue</c>.
/// </param>
/// <param name="Created">The revision of the put that created the key (or re-created it after a delete).</param>
/// <param name="Version">The number of puts since the key was created, including the first.</param>
/// <param name="Lease">The lease the version is attached to.</param>
/// <param name="StoredBytes">
/// The length of the stored <c>mvccpb.KeyValue</c>: exactly the number of bytes that
/// <see cref="MvccReader.CopyKeyValue"/> appends, so that a length prefix can be written first.
/// </param>
public readonly record struct KeyVersion(
    ItemRevision Modified,
    Revision Created,
    long Version,
    LeaseId Lease,
    int StoredBytes
)
{
    public PairAddress Address => new(Modified, StoredBytes);
}
