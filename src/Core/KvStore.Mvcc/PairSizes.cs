using System.Runtime.InteropServices;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Finds the sizes of a store's pairs in the key table, which is far smaller than the table of pairs if values are
/// large. The key table is in key order, so the sizes are sorted in memory. Only damage makes the two tables disagree,
/// but a caller that later reads the pairs must not rely on that. Any thread.
/// </summary>
public static class PairSizes
{
    /// <summary>
    /// The memory for one <see cref="PairSize"/> in a list that has just doubled, with the old array.
    /// </summary>
    private const int ListedBytes = 3 * 16;

    /// <summary>A store with a larger pair is laid out from its values, which only takes longer.</summary>
    private const int PairBytesMax = 64 << 20;

    /// <summary>
    /// Returns the sizes in revision order. Returns null if they need more than <paramref name="memoryBytesMax"/>, if
    /// the key table is damaged, or as soon as <paramref name="isWanted"/>, called before each row, is false.
    /// </summary>
    public static List<PairSize>? Read(IOrderedStore store, long memoryBytesMax, Func<bool> isWanted)
    {
        var sizes = new List<PairSize>();
        try
        {
            using var rows = store.ScanToEnd([StoreKeys.KeyTable], [StoreKeys.KeyTable + 1]);
            while (rows.MoveNext())
            {
                var isFull = sizes.Count >= memoryBytesMax / ListedBytes;
                if (isFull || !isWanted() || !TryRead(rows.Key, rows.Value, out var size))
                    return null;
                // The layout allocates each size, and a damaged row may claim gigabytes.
                if (size.Bytes > Math.Min(memoryBytesMax, PairBytesMax))
                    return null;
                sizes.Add(size);
            }
        }
        catch (StorageException)
        {
            return null;
        }

        CollectionsMarshal.AsSpan(sizes).Sort(static (left, right) => left.Revision.CompareTo(right.Revision));
        return HasRepeatedRevision(sizes) ? null : sizes;
    }

    private static bool TryRead(ReadOnlySpan<byte> key, ReadOnlySpan<byte> row, out PairSize size)
    {
        size = default;
        if (
            key.Length <= StoreKeys.RevisionKeyBytes
            || !KeyTableRow.TryReadSize(row, out var bytes, out var isTombstone)
        )
            return false;
        var revision = StoreKeys.ReadRevision(key[^StoreKeys.RevisionBytes..]);
        if (revision.Main <= Revision.Zero || revision.Sub is < 0 or > int.MaxValue)
            return false;
        size = new PairSize(revision, bytes, isTombstone);
        return true;
    }

    private static bool HasRepeatedRevision(List<PairSize> sorted)
    {
        for (var i = 1; i < sorted.Count; i++)
        {
            if (sorted[i - 1].Revision == sorted[i].Revision)
                return true;
        }

        return false;
    }
}

/// <summary>The length of the pair that is stored at a revision. An instance takes 16 bytes.</summary>
public readonly struct PairSize
{
    private readonly Revision _main;
    private readonly int _sub;

    /// <summary>A tombstone has the complement of its length, which is negative.</summary>
    private readonly int _bytes;

    internal PairSize(ItemRevision revision, int bytes, bool isTombstone)
    {
        _main = revision.Main;
        _sub = (int)revision.Sub;
        _bytes = isTombstone ? ~bytes : bytes;
    }

    public ItemRevision Revision => new(_main, _sub);

    public bool IsTombstone => _bytes < 0;

    public int Bytes => IsTombstone ? ~_bytes : _bytes;
}
