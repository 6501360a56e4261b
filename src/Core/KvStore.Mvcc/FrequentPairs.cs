using System.Threading;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// A cache of small key-value pairs that are read often. It saves the store lookup, a tenth of such a read's cost. It
/// needs no invalidation, because the pair of a revision never changes. Thread-safe without locks: entries are
/// immutable.
/// </summary>
/// <remarks>
/// Each revision maps to one slot. A pair is cached only after two misses in a row in its slot. So reads that are
/// spread over millions of keys seldom allocate, and seldom evict a pair that is in use.
/// </remarks>
internal sealed class FrequentPairs(int slots)
{
    /// <summary>
    /// Larger pairs are not cached, because the lookup is only a small part of the cost of reading them.
    /// </summary>
    public const int PairBytesMax = 1024;

    private Slot[]? _slots;

    public bool TryCopy(ItemRevision revision, ByteWriter destination)
    {
        if (Volatile.Read(ref SlotOf(revision).Kept) is not { } kept || kept.Revision != revision)
            return false;
        destination.Write(kept.Pair);
        return true;
    }

    /// <summary>
    /// Records a cache miss, and may cache the pair. Call this with a pair that had to be read from the store.
    /// </summary>
    public void OnMissed(ItemRevision revision, ReadOnlySpan<byte> pair)
    {
        if (pair.Length > PairBytesMax)
            return;
        ref var slot = ref SlotOf(revision);
        if (slot.LastMissed == revision)
            Volatile.Write(ref slot.Kept, new Entry(revision, pair.ToArray()));
        slot.LastMissed = revision;
    }

    // The first read allocates the table, to keep startup fast. If two threads race, one table is discarded.
    private ref Slot SlotOf(ItemRevision revision)
    {
        var table = _slots;
        if (table is null)
        {
            table = new Slot[slots];
            _slots = table;
        }
        // An odd factor spreads the pairs of one transaction, while consecutive revisions never share a slot.
        var hash = unchecked((ulong)revision.Main.Value + ((ulong)revision.Sub * 0x9E3779B9));
        return ref table[hash % (ulong)table.Length];
    }

    private struct Slot
    {
        public Entry? Kept;

        /// <summary>The last revision that missed this slot. It is only a hint, so races are harmless.</summary>
        public ItemRevision LastMissed;
    }

    private sealed record Entry(ItemRevision Revision, byte[] Pair);
}
