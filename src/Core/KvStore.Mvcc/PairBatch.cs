using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Appends many stored pairs to a buffer. Each pair first gets only its place there. Then all are read in the store's
/// order, in which pairs share blocks. So the buffer is complete only after <see cref="Finish"/>. One caller at a time.
/// This is a struct, so that a range of one key allocates nothing; do not copy it.
/// </summary>
public struct PairBatch(MvccReader reader, ByteWriter destination)
{
    /// <summary>Even a small buffer may have this many empty places, which take about 200 KB.</summary>
    internal const int FullPairsMin = 4096;

    /// <summary>
    /// A large buffer may have one empty place for this many of its bytes. To list and sort a place takes about half as
    /// many, so the memory of a batch follows that of its answer.
    /// </summary>
    private const int BufferBytesPerPair = 128;

    private UnreadPair? _first;
    private UnreadPairs? _all;

    /// <summary>True if no place is empty.</summary>
    public readonly bool IsComplete => _first is null && _all is null;

    /// <summary>True if the next <see cref="Append"/> will first read all pairs so far.</summary>
    public readonly bool IsFull => _all?.Count >= Math.Max(FullPairsMin, destination.Capacity / BufferBytesPerPair);

    /// <summary>Appends the pair of a version that the reader can reach. Each pair may be appended once.</summary>
    public void Append(PairAddress pair)
    {
        if (!reader.MayReadLater(pair))
        {
            reader.CopyPair(pair, destination);
            return;
        }

        if (IsFull)
            Finish();
        var unread = new UnreadPair(pair.Revision, new ValuePlace(destination.WrittenCount, pair.Bytes));
        _ = destination.Take(pair.Bytes);
        if (IsComplete)
        {
            _first = unread;
            return;
        }

        MoveFirstToAll();
        _all!.Add(unread);
    }

    /// <summary>Fills all places that are still empty. Call this before the buffer is read or sent.</summary>
    public void Finish()
    {
        while (!IsComplete)
            ReadSome();
    }

    /// <summary>
    /// Fills a limited number of places, so that a caller can let others work between the steps of a large
    /// batch. No pair may be appended until the batch is complete.
    /// </summary>
    public void ReadSome()
    {
        if (_first is { Place: var place } only && place.Start + place.Length == destination.WrittenCount)
        {
            // Clients often read a single key again, so a lone pair is read with the lookup that fills the caches.
            _first = null;
            destination.TruncateTo(place.Start);
            reader.CopyPair(new PairAddress(only.Revision, place.Length), destination);
            return;
        }

        MoveFirstToAll();
        _all?.ReadSome(reader, destination.Written(0, destination.WrittenCount));
        if (_all is { Count: 0 })
            _all = null;
    }

    private void MoveFirstToAll()
    {
        if (_first is not { } first)
            return;
        _first = null;
        _all = new UnreadPairs();
        _all.Add(first);
    }
}
