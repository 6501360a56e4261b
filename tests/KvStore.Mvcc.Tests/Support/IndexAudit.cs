using System.Runtime.CompilerServices;

namespace KvStore.Mvcc.Tests;

/// <summary>
/// Walks the key index's whole tree, checks the invariants of each node, and counts the memory items that the tree
/// refers to.
/// </summary>
internal sealed class IndexAudit
{
    private readonly IndexSlabs _slabs;
    private byte[]? _last;

    private IndexAudit(IndexSlabs slabs) => _slabs = slabs;

    public int Leaves { get; private set; }

    public int Inners { get; private set; }

    public int Records { get; private set; }

    public HashSet<uint> Keys { get; } = [];

    public static IndexAudit Of(IndexSlabs slabs, IndexRoot root)
    {
        var audit = new IndexAudit(slabs);
        audit.Walk(root.Node, root.Height, isTop: true, null, null);
        return audit;
    }

    private (long Live, long Changed) Walk(uint node, int height, bool isTop, byte[]? low, byte[]? high)
    {
        if (height == 0)
            return WalkLeaf(node, isTop, low, high);
        Inners++;
        var inner = _slabs.Inners[node];
        Holds(inner.Slots.First == 1);
        Holds(inner.Slots.Count >= (isTop ? 2 : 1) && inner.Slots.Count <= Slots.Capacity);
        CheckSlots(inner.Slots);
        long live = 0;
        long changed = 0;
        for (var slot = 0; slot < inner.Slots.Count; slot++)
        {
            var childLow = slot == 0 ? low : _slabs.Keys[inner.Slots.Keys[slot]].ToArray();
            var childHigh = slot + 1 < inner.Slots.Count ? _slabs.Keys[inner.Slots.Keys[slot + 1]].ToArray() : high;
            var child = Walk(inner.Slots.Targets[slot], height - 1, isTop: false, childLow, childHigh);
            Holds(child.Live == (long)inner.Live[slot]);
            var target = inner.Slots.Targets[slot];
            Holds(
                inner.Bytes[slot] == (height == 1 ? _slabs.Leaves[target].Bytes : _slabs.Inners[target].Total().Bytes)
            );
            Holds(inner.LivenessChanged[slot] >= child.Changed);
            live += child.Live;
            changed = Math.Max(changed, child.Changed);
        }

        return (live, changed);
    }

    private (long Live, long Changed) WalkLeaf(uint node, bool isTop, byte[]? low, byte[]? high)
    {
        Leaves++;
        var leaf = _slabs.Leaves[node];
        Holds(leaf.Slots.First == 0);
        Holds(leaf.Slots.Count >= (isTop ? 0 : 1) && leaf.Slots.Count <= Slots.Capacity);
        CheckSlots(leaf.Slots);
        long changed = 0;
        for (var slot = 0; slot < leaf.Slots.Count; slot++)
        {
            var key = _slabs.Keys[leaf.Slots.Keys[slot]].ToArray();
            Holds(_last is null || key.AsSpan().SequenceCompareTo(_last) > 0);
            Holds(low is null || key.AsSpan().SequenceCompareTo(low) >= 0);
            Holds(high is null || key.AsSpan().SequenceCompareTo(high) < 0);
            _last = key;
            changed = Math.Max(changed, WalkChain(leaf.Slots.Targets[slot]));
            Holds(leaf.IsLive(slot) == !_slabs.Records[leaf.Slots.Targets[slot]].IsTombstone);
        }

        Holds(leaf.Bytes == IndexSizes.BytesBetween(_slabs, in leaf, 0, leaf.Slots.Count));
        Holds(leaf.LivenessChanged >= changed);
        Holds((uint)((ulong)leaf.Live >> leaf.Slots.Count) == 0);
        return (leaf.LiveCount, changed);
    }

    private long WalkChain(uint newest)
    {
        long changed = 0;
        uint next = 0;
        for (var number = newest; number != 0; number = _slabs.Records[number].Previous)
        {
            var record = _slabs.Records[number];
            Holds(record.Next == next);
            next = number;
            Records++;
            // Compaction removes the oldest records, so the record that created the key may be missing from its chain
            // of versions.
            if (record.ChangesLiveness)
                changed = Math.Max(changed, record.Main);
        }

        return changed;
    }

    private void CheckSlots(in Slots slots)
    {
        for (int slot = slots.First; slot < slots.Count; slot++)
        {
            Holds(Keys.Add(slots.Keys[slot]));
            Holds(slots.Prefixes[slot] == Slots.PrefixOf(_slabs.Keys[slots.Keys[slot]], slots.Skip));
            Holds(slots.LowerBound(_slabs.Keys[slots.Keys[slot]], _slabs.Keys, out var found) == slot && found);
        }
    }

    /// <summary>
    /// A cheap assertion. It runs millions of times, and xunit's assertions would take longer than the walk itself.
    /// </summary>
    private static void Holds(bool rule, [CallerArgumentExpression(nameof(rule))] string text = "")
    {
        if (!rule)
            Assert.Fail(text);
    }
}
