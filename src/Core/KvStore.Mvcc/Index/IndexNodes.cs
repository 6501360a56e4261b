using System.Numerics;
using System.Runtime.CompilerServices;

namespace KvStore.Mvcc;

/// <summary>An inner node: its children, with statistics about the keys below each child.</summary>
internal struct Inner
{
    public Slots Slots;

    /// <summary>For each child: no key below it was created or deleted after this main revision.</summary>
    public Int64Slots LivenessChanged;

    /// <summary>For each child: the number of live keys below it.</summary>
    public Slots.UInt32Slots Live;

    /// <summary>For each child: the bytes of the live keys below it and of their values.</summary>
    public Int64Slots Bytes;

    /// <summary>The batch that created this copy. Only that batch may change it in place.</summary>
    public long Batch;

    public readonly (long Live, long Bytes, long LivenessChanged) Total()
    {
        long live = 0;
        long bytes = 0;
        long changed = 0;
        for (var slot = 0; slot < Slots.Count; slot++)
        {
            live += Live[slot];
            bytes += Bytes[slot];
            changed = Math.Max(changed, LivenessChanged[slot]);
        }

        return (live, bytes, changed);
    }

    public void OpenChild(int slot)
    {
        Span<long> changed = LivenessChanged;
        Span<uint> live = Live;
        Span<long> bytes = Bytes;
        bytes[slot..(Slots.Capacity - 1)].CopyTo(bytes[(slot + 1)..]);
        changed[slot..(Slots.Capacity - 1)].CopyTo(changed[(slot + 1)..]);
        live[slot..(Slots.Capacity - 1)].CopyTo(live[(slot + 1)..]);
    }

    public void CloseChild(int slot)
    {
        Span<long> changed = LivenessChanged;
        Span<uint> live = Live;
        Span<long> bytes = Bytes;
        bytes[(slot + 1)..].CopyTo(bytes[slot..]);
        changed[(slot + 1)..].CopyTo(changed[slot..]);
        live[(slot + 1)..].CopyTo(live[slot..]);
    }

    /// <summary>
    /// Appends the statistics of the children from slot <paramref name="from"/> onwards to another node. Call this
    /// before copying the slots.
    /// </summary>
    public readonly void CopyTail(int from, ref Inner destination)
    {
        var copied = Slots.Count - from;
        int end = destination.Slots.Count;
        ((ReadOnlySpan<long>)LivenessChanged)
            .Slice(from, copied)
            .CopyTo(((Span<long>)destination.LivenessChanged)[end..]);
        ((ReadOnlySpan<uint>)Live).Slice(from, copied).CopyTo(((Span<uint>)destination.Live)[end..]);
        ((ReadOnlySpan<long>)Bytes).Slice(from, copied).CopyTo(((Span<long>)destination.Bytes)[end..]);
    }

    [InlineArray(Slots.Capacity)]
    public struct Int64Slots
    {
        private long _first;
    }
}

/// <summary>A leaf of the tree: keys and their newest versions. Immutable once published.</summary>
internal struct Leaf
{
    public Slots Slots;

    /// <summary>The batch that created this copy. Only that batch may change it in place.</summary>
    public long Batch;

    /// <summary>No key of this leaf was created or deleted after this main revision.</summary>
    public long LivenessChanged;

    /// <summary>The bytes of the live keys of this leaf and of their values.</summary>
    public long Bytes;

    /// <summary>One bit per slot: 1 if the key's newest version is not a tombstone.</summary>
    public uint Live;

    public readonly int LiveCount => BitOperations.PopCount(Live);

    public readonly bool IsLive(int slot) => (Live >> slot & 1) != 0;

    public readonly int LiveBetween(int from, int to) =>
        to <= from ? 0 : BitOperations.PopCount((uint)(((1UL << to) - 1) & ~((1UL << from) - 1)) & Live);

    public void SetLive(int slot, bool live) => Live = live ? Live | (1u << slot) : Live & ~(1u << slot);

    public void OpenLive(int slot) =>
        Live = (Live & ((1u << slot) - 1)) | (uint)((ulong)(Live & ~((1u << slot) - 1)) << 1);

    public void CloseLive(int slot) => Live = (Live & ((1u << slot) - 1)) | (uint)(((ulong)Live >> (slot + 1)) << slot);
}

/// <summary>The root of a tree and the number of levels of inner nodes (0: the root is a leaf).</summary>
internal readonly record struct IndexRoot(uint Node, int Height);
