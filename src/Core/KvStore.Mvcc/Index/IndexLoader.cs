using System.Runtime.CompilerServices;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Bulk-loads a tree from keys in ascending order, from the leaves up, without splits. <see cref="StoreLoading"/>
/// explains AggressiveOptimization.
/// </summary>
internal sealed class IndexLoader
{
    /// <summary>An eighth of each leaf stays free. Full leaves would all split at their first new key.</summary>
    private const int Fill = Slots.Capacity * 7 / 8;

    private readonly IndexSlabs _slabs;
    private readonly List<Child> _leaves = [];
    private uint _leaf;
    private uint _leafLastKey;

    public IndexLoader(IndexSlabs slabs) => _slabs = slabs;

    public static IndexRoot MakeEmpty(IndexSlabs slabs, long batch)
    {
        var node = slabs.Leaves.Take();
        slabs.Leaves[node] = new Leaf { Batch = batch };
        return new IndexRoot(node, 0);
    }

    /// <summary>
    /// Stores and returns the shortest separator key in (<paramref name="below"/>, <paramref name="above"/>]. Inner
    /// nodes have their own copies of keys.
    /// </summary>
    public static uint AddSeparator(KeyBytes keys, uint below, uint above)
    {
        var upper = keys[above];
        var shared = keys[below].CommonPrefixLength(upper);
        Check.That(shared < upper.Length, "keys are in ascending order");
        return keys.Add(upper[..(shared + 1)]);
    }

    /// <summary>
    /// Adds a key that is above all previous ones, with its newest version. Returns the reference to its bytes.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public uint Add(ReadOnlySpan<byte> key, uint newest)
    {
        if (_leaf == 0 || _slabs.Leaves[_leaf].Slots.Count == Fill)
            OpenLeaf();
        ref var leaf = ref _slabs.Leaves[_leaf];
        var slot = leaf.Slots.Count++;
        var reference = _slabs.Keys.Add(key);
        leaf.Slots.Keys[slot] = reference;
        leaf.Slots.Targets[slot] = newest;
        leaf.SetLive(slot, !_slabs.Records[newest].IsTombstone);
        leaf.Bytes += KeyValueWire.LiveBytes(key.Length, in _slabs.Records[newest]);
        for (var record = newest; record != 0; record = _slabs.Records[record].Previous)
        {
            // The search goes back from the newest version, so it finds the latest creation or deletion first.
            if (!_slabs.Records[record].ChangesLiveness)
                continue;
            leaf.LivenessChanged = Math.Max(leaf.LivenessChanged, _slabs.Records[record].Main);
            break;
        }

        return reference;
    }

    public IndexRoot Finish()
    {
        CloseLeaf();
        if (_leaves.Count == 0)
            return MakeEmpty(_slabs, batch: 0);
        var level = _leaves;
        var height = 0;
        while (level.Count > 1)
        {
            level = MakeLevel(level);
            height++;
        }

        Check.That(height <= KeyCursor.HeightMax, "the height of the tree is at most KeyCursor.HeightMax");
        return new IndexRoot(level[0].Node, height);
    }

    private void OpenLeaf()
    {
        CloseLeaf();
        _leaf = _slabs.Leaves.Take();
        _slabs.Leaves[_leaf] = default;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void CloseLeaf()
    {
        if (_leaf == 0)
            return;
        ref var leaf = ref _slabs.Leaves[_leaf];
        leaf.Slots.Refresh(_slabs.Keys);
        var separator = _leafLastKey == 0 ? 0 : AddSeparator(_slabs.Keys, _leafLastKey, leaf.Slots.Keys[0]);
        _leafLastKey = leaf.Slots.Keys[leaf.Slots.Count - 1];
        _leaves.Add(new Child(_leaf, separator, leaf.LiveCount, leaf.Bytes, leaf.LivenessChanged));
        _leaf = 0;
    }

    private List<Child> MakeLevel(List<Child> children)
    {
        var parents = new List<Child>();
        for (var from = 0; from < children.Count; from += Fill)
        {
            var node = _slabs.Inners.Take();
            ref var inner = ref _slabs.Inners[node];
            inner = default;
            inner.Slots.First = 1;
            for (var i = from; i < Math.Min(from + Fill, children.Count); i++)
            {
                var slot = inner.Slots.Count++;
                inner.Slots.Keys[slot] = slot == 0 ? 0 : children[i].Separator;
                inner.Slots.Targets[slot] = children[i].Node;
                inner.Live[slot] = (uint)children[i].Live;
                inner.Bytes[slot] = children[i].Bytes;
                inner.LivenessChanged[slot] = children[i].LivenessChanged;
            }

            inner.Slots.Refresh(_slabs.Keys);
            var (live, bytes, changed) = inner.Total();
            parents.Add(new Child(node, children[from].Separator, live, bytes, changed));
        }

        return parents;
    }

    private readonly record struct Child(uint Node, uint Separator, long Live, long Bytes, long LivenessChanged);
}
