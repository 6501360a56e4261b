using System.Runtime.CompilerServices;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Appends the stored pairs of a list to a buffer. Pairs that are scattered over the store first get only their place
/// in the buffer, and are then read together, in the store's order. So the buffer is complete only after
/// <see cref="Finish"/>. One thread. This is a struct, so that a range allocates nothing; do not copy it.
/// </summary>
public struct PairBatch(MvccReader reader, ByteWriter destination)
{
    /// <summary>
    /// The most pairs that are sorted together. Their revisions, places and keys take 5 KiB of stack.
    /// </summary>
    public const int PairsMax = 128;

    // Null if each pair must be read on its own: an MvccWriter has pairs that are not in the store yet, and a view that
    // stays in memory must not use TryGetMany, which may wait for the disk.
    private readonly MvccView? _view = reader is MvccView { MayUseDisk: true } view ? view : null;
    private Revisions _revisions;
    private Places _places;
    private PairAddress _last;
    private int _count;

    /// <summary>Appends the pair of a version that the reader can reach. Each pair may be appended once.</summary>
    public void Append(PairAddress pair)
    {
        if (_view is null)
        {
            reader.CopyPair(pair, destination);
            return;
        }

        if (_view.TryCopyAdjacent(pair, destination))
            return;
        _last = pair;
        _revisions[_count] = pair.Revision;
        _places[_count] = new ValuePlace(destination.WrittenCount, pair.Bytes);
        _ = destination.Take(pair.Bytes);
        if (++_count == PairsMax)
            Finish();
    }

    /// <summary>Fills all places that are still empty. Call this before the buffer is read or sent.</summary>
    public void Finish()
    {
        var revisions = ((Span<ItemRevision>)_revisions)[.._count];
        var places = ((Span<ValuePlace>)_places)[.._count];
        _count = 0;
        if (places is [var only] && only.Start + only.Length == destination.WrittenCount)
        {
            // Clients often read a single key again, so a lone pair is read with the lookup that fills the caches.
            destination.TruncateTo(only.Start);
            reader.CopyPair(_last, destination);
        }
        else if (!places.IsEmpty)
        {
            revisions.Sort(places);
            _view!.CopyMany(revisions, places, destination.Written(0, destination.WrittenCount));
        }
    }

    [InlineArray(PairsMax)]
    private struct Revisions
    {
        private ItemRevision _first;
    }

    [InlineArray(PairsMax)]
    private struct Places
    {
        private ValuePlace _first;
    }
}
