namespace KvStore.Mvcc;

/// <summary>
/// Counts the live keys of a range and their bytes, descending only to its two bounds. The thread rules of
/// <see cref="IndexSearch"/> apply.
/// </summary>
internal static class IndexSizes
{
    public static RangeSize Measure(IndexSlabs slabs, IndexRoot root, in KeyBounds range) =>
        range.IsEmpty
            ? default
            : Measure(slabs, root.Node, root.Height, in range, boundedBelow: true, boundedAbove: !range.IsUnbounded);

    /// <summary>The bytes of the live keys in the slots [from, to) of a leaf.</summary>
    public static long BytesBetween(IndexSlabs slabs, in Leaf leaf, int from, int to)
    {
        long bytes = 0;
        for (var slot = from; slot < to; slot++)
        {
            if (leaf.IsLive(slot))
                bytes += KeyValueWire.LiveBytes(
                    slabs.Keys[leaf.Slots.Keys[slot]].Length,
                    in slabs.Records[leaf.Slots.Targets[slot]]
                );
        }

        return bytes;
    }

    private static RangeSize Measure(
        IndexSlabs slabs,
        uint node,
        int height,
        in KeyBounds range,
        bool boundedBelow,
        bool boundedAbove
    )
    {
        if (height == 0)
        {
            ref var leaf = ref slabs.Leaves[node];
            var from = boundedBelow ? leaf.Slots.LowerBound(range.Key, slabs.Keys, out _) : 0;
            var to = boundedAbove ? leaf.Slots.LowerBound(range.End, slabs.Keys, out _) : leaf.Slots.Count;
            return new RangeSize(leaf.LiveBetween(from, to), BytesBetween(slabs, in leaf, from, to));
        }

        ref var inner = ref slabs.Inners[node];
        var low = boundedBelow ? inner.Slots.ChildSlot(range.Key, slabs.Keys) : 0;
        var high = boundedAbove ? inner.Slots.ChildSlot(range.End, slabs.Keys) : inner.Slots.Count - 1;
        RangeSize size = default;
        for (var slot = low; slot <= high; slot++)
        {
            var cutBelow = boundedBelow && slot == low;
            var cutAbove = boundedAbove && slot == high;
            size = size.Plus(
                cutBelow || cutAbove
                    ? Measure(slabs, inner.Slots.Targets[slot], height - 1, in range, cutBelow, cutAbove)
                    : new RangeSize(inner.Live[slot], inner.Bytes[slot])
            );
        }

        return size;
    }
}

/// <summary>The size of a key range, or the difference between two sizes.</summary>
/// <param name="Keys">The number of live keys.</param>
/// <param name="Bytes">The lengths of these keys and of their latest values.</param>
public readonly record struct RangeSize(long Keys, long Bytes)
{
    public RangeSize Plus(RangeSize more) => new(Keys + more.Keys, Bytes + more.Bytes);

    public RangeSize Minus(RangeSize less) => new(Keys - less.Keys, Bytes - less.Bytes);
}
