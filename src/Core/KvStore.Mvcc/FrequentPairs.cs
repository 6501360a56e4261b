using System.Threading;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Keeps small stored pairs that are read again and again, because the search in the store is a tenth of such a call.
/// The pair of a revision never changes, so nothing here becomes wrong; a newer version of the key has another
/// revision. Any thread, no locks: entries are immutable.
/// </summary>
/// <remarks>
/// Each revision has one slot. A pair is kept only after two misses in a row in its slot. So reads that are spread over
/// millions of keys seldom allocate, and seldom push out a pair that is in use.
/// </remarks>
internal sealed class FrequentPairs(int slots)
{
    /// <summary>For a larger pair, the search is a small part of the call.</summary>
    public const int PairBytesMax = 1024;

    private Slot[]? _slots;

    /// <summary>Appends the pair if it is kept.</summary>
    public bool TryCopy(ItemRevision revision, ByteWriter destination)
    {
        if (Volatile.Read(ref SlotOf(revision).Kept) is not { } kept || kept.Revision != revision)
            return false;
        destination.Write(kept.Pair);
        return true;
    }

    /// <summary>Call this with a pair that had to be read from the store.</summary>
    public void OnMissed(ItemRevision revision, ReadOnlySpan<byte> pair)
    {
        if (pair.Length > PairBytesMax)
            return;
        ref var slot = ref SlotOf(revision);
        if (slot.LastMissed == revision)
            Volatile.Write(ref slot.Kept, new Entry(revision, pair.ToArray()));
        slot.LastMissed = revision;
    }

    // The table is created by the first read, so that a start does not pay for it. If two threads create it, one table
    // is lost.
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

        /// <summary>Only a hint, so threads may overwrite each other.</summary>
        public ItemRevision LastMissed;
    }

    private sealed record Entry(ItemRevision Revision, byte[] Pair);
}
