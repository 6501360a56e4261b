using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Finds a live key by its position among all live keys, in one descent of the tree. The thread rules of
/// <see cref="IndexSearch"/> apply.
/// </summary>
internal static class IndexSelect
{
    public static ReadOnlySpan<byte> KeyAt(IndexSlabs slabs, IndexRoot root, long position, bool inBytes)
    {
        var node = root.Node;
        for (var level = 0; level < root.Height; level++)
        {
            ref var inner = ref slabs.Inners[node];
            var slot = 0;
            for (; slot < inner.Slots.Count - 1; slot++)
            {
                var below = inBytes ? inner.Bytes[slot] : inner.Live[slot];
                if (position < below)
                    break;
                position -= below;
            }

            node = inner.Slots.Targets[slot];
        }

        ref var leaf = ref slabs.Leaves[node];
        for (var slot = 0; ; slot++)
        {
            Check.That(slot < leaf.Slots.Count, "a position is below the size of all live keys");
            position -= inBytes
                ? IndexSizes.BytesBetween(slabs, in leaf, slot, slot + 1)
                : leaf.LiveBetween(slot, slot + 1);
            if (position < 0)
                return slabs.Keys[leaf.Slots.Keys[slot]];
        }
    }
}
