namespace KvStore.Mvcc;

/// <summary>
/// Searches in the index tree. Allowed on any thread that holds the tree's <see cref="IndexVersion"/>, and on the Apply
/// thread for its unpublished tree.
/// </summary>
internal static class IndexSearch
{
    /// <summary>The main revision that means "latest": only the newest version of each key is read.</summary>
    public const long Latest = long.MaxValue;

    /// <summary>
    /// Finds the newest version of a key, which may be a tombstone. False if the tree does not contain the key.
    /// </summary>
    public static bool TryFind(IndexSlabs slabs, IndexRoot root, ReadOnlySpan<byte> key, out uint record)
    {
        ref var leaf = ref slabs.Leaves[LeafOf(slabs, root, key)];
        var slot = leaf.Slots.LowerBound(key, slabs.Keys, out var found);
        record = found ? leaf.Slots.Targets[slot] : 0;
        return found;
    }

    /// <summary>True if a key is live at a revision.</summary>
    public static bool Contains(IndexSlabs slabs, IndexRoot root, ReadOnlySpan<byte> key, long at) =>
        TryFind(slabs, root, key, out var newest) && IsLiveAt(slabs, newest, at);

    /// <summary>Finds the version of a key that is live at a revision, starting from its newest version.</summary>
    public static bool TryResolve(IndexSlabs slabs, uint newest, long at, out uint record)
    {
        for (record = newest; record != 0; )
        {
            ref var version = ref slabs.Records[record];
            if (version.Main <= at)
                return !version.IsTombstone;
            record = version.Previous;
        }

        return false;
    }

    /// <summary>
    /// The version that was live before the main revision of a change. Null if there was none, or if the key was
    /// created in that revision (etcd's watchers get the same prev_kv, see v3rpc/watch.go). Earlier changes in the same
    /// revision are skipped.
    /// </summary>
    public static PairAddress? VersionBefore(IndexSlabs slabs, in VersionRecord change)
    {
        if (change.Created == change.Main)
            return null;
        var record = change.Previous;
        while (record != 0 && slabs.Records[record].Main == change.Main)
            record = slabs.Records[record].Previous;
        if (record == 0 || slabs.Records[record].IsTombstone)
            return null;
        return MvccReader.MetaOf(in slabs.Records[record]).Address;
    }

    /// <summary>
    /// The number of keys in a range that are live at a revision. A subtree in which no key was created or deleted
    /// after that revision contributes its stored count. Only the other subtrees, and those at the range's bounds, are
    /// searched.
    /// </summary>
    public static long Count(IndexSlabs slabs, IndexRoot root, in KeyBounds range, long at) =>
        range.IsEmpty
            ? 0
            : Count(slabs, root.Node, root.Height, in range, boundedBelow: true, boundedAbove: !range.IsUnbounded, at);

    private static uint LeafOf(IndexSlabs slabs, IndexRoot root, ReadOnlySpan<byte> key)
    {
        var node = root.Node;
        for (var height = root.Height; height > 0; height--)
        {
            ref var inner = ref slabs.Inners[node];
            node = inner.Slots.Targets[inner.Slots.ChildSlot(key, slabs.Keys)];
        }

        return node;
    }

    private static long Count(
        IndexSlabs slabs,
        uint node,
        int height,
        in KeyBounds range,
        bool boundedBelow,
        bool boundedAbove,
        long at
    )
    {
        if (height == 0)
            return CountInLeaf(slabs, ref slabs.Leaves[node], in range, boundedBelow, boundedAbove, at);
        ref var inner = ref slabs.Inners[node];
        var low = boundedBelow ? inner.Slots.ChildSlot(range.Key, slabs.Keys) : 0;
        var high = boundedAbove ? inner.Slots.ChildSlot(range.End, slabs.Keys) : inner.Slots.Count - 1;
        long count = 0;
        for (var slot = low; slot <= high; slot++)
        {
            var cutBelow = boundedBelow && slot == low;
            var cutAbove = boundedAbove && slot == high;
            if (!cutBelow && !cutAbove && inner.LivenessChanged[slot] <= at)
                count += inner.Live[slot];
            else
                count += Count(slabs, inner.Slots.Targets[slot], height - 1, in range, cutBelow, cutAbove, at);
        }

        return count;
    }

    private static long CountInLeaf(
        IndexSlabs slabs,
        ref Leaf leaf,
        in KeyBounds range,
        bool boundedBelow,
        bool boundedAbove,
        long at
    )
    {
        var from = boundedBelow ? leaf.Slots.LowerBound(range.Key, slabs.Keys, out _) : 0;
        var to = boundedAbove ? leaf.Slots.LowerBound(range.End, slabs.Keys, out _) : leaf.Slots.Count;
        if (leaf.LivenessChanged <= at)
            return leaf.LiveBetween(from, to);
        long count = 0;
        for (var slot = from; slot < to; slot++)
        {
            if (IsLiveAt(slabs, leaf.Slots.Targets[slot], at))
                count++;
        }

        return count;
    }

    /// <summary>
    /// True if the key is live at a revision. Unlike <see cref="TryResolve"/>, this usually takes one step: a live
    /// version shows that the key has existed since its creation.
    /// </summary>
    private static bool IsLiveAt(IndexSlabs slabs, uint newest, long at)
    {
        for (var record = newest; record != 0; )
        {
            ref var version = ref slabs.Records[record];
            if (version.Main <= at || (!version.IsTombstone && version.Created <= at))
                return !version.IsTombstone;
            record = version.Previous;
        }

        return false;
    }
}

/// <summary>
/// The half-open range [key, end), not a single key. An end of one zero byte means "no upper bound", as in etcd.
/// </summary>
internal readonly ref struct KeyBounds
{
    public KeyBounds(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        Key = key;
        End = end;
        IsUnbounded = end is [0];
    }

    public ReadOnlySpan<byte> Key { get; }

    public ReadOnlySpan<byte> End { get; }

    public bool IsUnbounded { get; }

    public bool IsEmpty => !IsUnbounded && End.SequenceCompareTo(Key) <= 0;
}
