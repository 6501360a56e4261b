using System.Buffers.Binary;
using System.Threading;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// The bytes of keys in large arrays, addressed by a 32-bit reference, so that the garbage collector does not scan
/// them. Reference 0 means "no key". The rules for threads are those of <see cref="Slab{T}"/>.
/// </summary>
/// <remarks>
/// A reference is chunk · 2^17 + offset / 8. A block contains the length (4 bytes little-endian) and the key. Its size
/// is rounded up to 8 bytes, or to a size class above 512 bytes. Free blocks of the same size form a list through their
/// first bytes. They are never merged, because key sizes rarely change in one installation, and a restart packs all
/// keys again. A key that is too large to share a chunk gets its own array.
/// </remarks>
internal sealed class KeyBytes
{
    private const int UnitBits = 3;
    private const int UnitBytes = 1 << UnitBits;
    private const int ChunkUnitBits = 17;
    private const int ChunkUnits = 1 << ChunkUnitBits;
    private const int ChunkCountMax = 1 << (32 - ChunkUnitBits);
    private const int HeaderBytes = sizeof(int);
    private const int ExactUnitsMax = 64;

    /// <summary>
    /// A key larger than this, a quarter of a chunk, gets its own array. A higher limit would waste space at the ends
    /// of chunks; a lower one would need too many arrays.
    /// </summary>
    private const int SharedUnitsMax = ChunkUnits / 4;

    private static readonly int[] _classUnits = MakeClasses();

    private readonly uint[] _free = new uint[_classUnits.Length];
    private readonly Stack<uint> _freeChunks = new();
    private byte[][] _chunks = new byte[8][];
    private int _chunkCount;
    private uint _open;
    private int _openUnit = ChunkUnits;

    /// <summary>Bytes in use, including rounding. Tests check that the number returns to its initial value.</summary>
    public long UsedBytes { get; private set; }

    public long CapacityBytes { get; private set; }

    public ReadOnlySpan<byte> this[uint reference]
    {
        get
        {
            var chunk = _chunks[reference >> ChunkUnitBits];
            var offset = (int)(reference & (ChunkUnits - 1)) << UnitBits;
            var length = BinaryPrimitives.ReadInt32LittleEndian(chunk.AsSpan(offset));
            return chunk.AsSpan(offset + HeaderBytes, length);
        }
    }

    public uint Add(ReadOnlySpan<byte> key)
    {
        var units = (HeaderBytes + key.Length + UnitBytes - 1) >> UnitBits;
        uint reference;
        if (units > SharedUnitsMax)
        {
            reference = AddChunk(units) << ChunkUnitBits;
            UsedBytes += (long)units << UnitBits;
        }
        else
        {
            var sizeClass = ClassOf(units);
            reference = TakeBlock(sizeClass);
            UsedBytes += (long)_classUnits[sizeClass] << UnitBits;
        }

        var block = Block(reference);
        BinaryPrimitives.WriteInt32LittleEndian(block, key.Length);
        key.CopyTo(block[HeaderBytes..]);
        return reference;
    }

    public void Free(uint reference)
    {
        var units = (HeaderBytes + this[reference].Length + UnitBytes - 1) >> UnitBits;
        if (units > SharedUnitsMax)
        {
            var chunk = reference >> ChunkUnitBits;
            CapacityBytes -= _chunks[chunk].Length;
            _chunks[chunk] = [];
            _freeChunks.Push(chunk);
            UsedBytes -= (long)units << UnitBits;
            return;
        }

        var sizeClass = ClassOf(units);
        UsedBytes -= (long)_classUnits[sizeClass] << UnitBits;
        PushBlock(sizeClass, reference);
    }

    private Span<byte> Block(uint reference) =>
        _chunks[reference >> ChunkUnitBits].AsSpan((int)(reference & (ChunkUnits - 1)) << UnitBits);

    private uint TakeBlock(int sizeClass)
    {
        var reference = _free[sizeClass];
        if (reference != 0)
        {
            _free[sizeClass] = BinaryPrimitives.ReadUInt32LittleEndian(Block(reference));
            return reference;
        }

        var units = _classUnits[sizeClass];
        if (ChunkUnits - _openUnit < units)
            OpenChunk();
        reference = (_open << ChunkUnitBits) | (uint)_openUnit;
        _openUnit += units;
        return reference;
    }

    private void PushBlock(int sizeClass, uint reference)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(Block(reference), _free[sizeClass]);
        _free[sizeClass] = reference;
    }

    private void OpenChunk()
    {
        // The rest of the old chunk is split into the largest blocks that fit, so that no space is lost.
        while (_openUnit < ChunkUnits)
        {
            var sizeClass = LargestWithin(ChunkUnits - _openUnit);
            PushBlock(sizeClass, (_open << ChunkUnitBits) | (uint)_openUnit);
            _openUnit += _classUnits[sizeClass];
        }

        _open = AddChunk(ChunkUnits);
        // Skip the first unit of chunk 0, because reference 0 means "no key".
        _openUnit = _open == 0 ? 1 : 0;
    }

    private uint AddChunk(int units)
    {
        // A key with its own array must not get chunk 0: its reference would be 0, which means "no key".
        if (_chunkCount == 0 && units != ChunkUnits)
            OpenChunk();
        if (!_freeChunks.TryPop(out var chunk))
        {
            Check.That(_chunkCount < ChunkCountMax, "the keys of one store fit into 32 GiB");
            chunk = (uint)_chunkCount++;
        }

        if (chunk >= _chunks.Length)
        {
            var chunks = new byte[_chunks.Length * 2][];
            _chunks.CopyTo(chunks, 0);
            Volatile.Write(ref _chunks, chunks);
        }

        _chunks[chunk] = GC.AllocateUninitializedArray<byte>(units << UnitBits);
        CapacityBytes += _chunks[chunk].Length;
        return chunk;
    }

    private static int ClassOf(int units)
    {
        if (units <= ExactUnitsMax)
            return units - 1;
        var found = Array.BinarySearch(_classUnits, units);
        return found >= 0 ? found : ~found;
    }

    private static int LargestWithin(int units)
    {
        var sizeClass = ClassOf(Math.Min(units, SharedUnitsMax));
        return _classUnits[sizeClass] <= units ? sizeClass : sizeClass - 1;
    }

    private static int[] MakeClasses()
    {
        var classes = new List<int>();
        for (var units = 1; units <= ExactUnitsMax; units++)
            classes.Add(units);
        while (classes[^1] < SharedUnitsMax)
            classes.Add(Math.Min(SharedUnitsMax, classes[^1] + (classes[^1] / 4)));
        return [.. classes];
    }
}
