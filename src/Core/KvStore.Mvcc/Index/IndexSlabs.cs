using System.Threading;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>The memory of the index: nodes, versions and the bytes of keys, shared by all published trees.</summary>
internal sealed class IndexSlabs
{
    // Chunks of about half a megabyte: large enough that a million keys need only about two hundred arrays, small
    // enough that allocating one causes no pause.
    public readonly Slab<Leaf> Leaves = new(chunkBits: 9);
    public readonly Slab<Inner> Inners = new(chunkBits: 8);
    public readonly Slab<VersionRecord> Records = new(chunkBits: 13);
    public readonly KeyBytes Keys = new();

    public long UsedBytes => BytesOf(Leaves.Used, Inners.Used, Records.Used) + Keys.UsedBytes;

    /// <summary>The size of all chunks. They are never freed, but their space is reused.</summary>
    public long AllocatedBytes => BytesOf(Leaves.Capacity, Inners.Capacity, Records.Capacity) + Keys.CapacityBytes;

    private static long BytesOf(long leaves, long inners, long records) =>
        (leaves * Slab<Leaf>.ItemBytes) + (inners * Slab<Inner>.ItemBytes) + (records * Slab<VersionRecord>.ItemBytes);
}

/// <summary>
/// Structs in large chunks, addressed by number. The garbage collector sees only a few arrays without references and
/// does not scan them. Number 0 means "none". A struct never moves, so a reference to it stays valid while it is in
/// use.
/// </summary>
/// <remarks>
/// Only the Apply thread allocates and frees. Any thread may read the structs that it reaches through a
/// published version. The table of chunks only grows, and is replaced before the first number in a new chunk is
/// published.
/// </remarks>
internal sealed class Slab<T>
    where T : struct
{
    public static readonly int ItemBytes = System
        .Runtime.InteropServices.MemoryMarshal.AsBytes(new T[1].AsSpan())
        .Length;

    private readonly int _chunkBits;
    private readonly int _chunkMask;
    private T[][] _chunks = [];
    private int _chunkCount;
    private uint[] _free = new uint[64];
    private int _freeCount;
    private uint _next = 1;

    public Slab(int chunkBits)
    {
        _chunkBits = chunkBits;
        _chunkMask = (1 << chunkBits) - 1;
    }

    /// <summary>The number of structs in use. Tests check that it returns to its initial value.</summary>
    public int Used { get; private set; }

    public int Capacity => _chunkCount << _chunkBits;

    public ref T this[uint number] => ref _chunks[number >> _chunkBits][number & _chunkMask];

    /// <summary>Allocates a struct, which may contain old data. The caller must write all of its fields.</summary>
    public uint Take()
    {
        Used++;
        if (_freeCount > 0)
            return _free[--_freeCount];
        var number = _next++;
        if (number >> _chunkBits >= _chunkCount)
            Grow();
        return number;
    }

    public void Free(uint number)
    {
        Check.That(number != 0 && number < _next, "only an allocated number is freed");
        Used--;
        if (_freeCount == _free.Length)
            Array.Resize(ref _free, _free.Length * 2);
        _free[_freeCount++] = number;
    }

    private void Grow()
    {
        if (_chunkCount == _chunks.Length)
        {
            var chunks = new T[Math.Max(8, _chunks.Length * 2)][];
            _chunks.CopyTo(chunks, 0);
            Volatile.Write(ref _chunks, chunks);
        }

        _chunks[_chunkCount] = GC.AllocateUninitializedArray<T>(1 << _chunkBits);
        _chunkCount++;
    }
}

/// <summary>
/// One version of a key, 48 bytes. Only two links ever change, and only on the Apply thread. <see cref="Next"/> changes
/// when a newer version is added. <see cref="Previous"/> changes when compaction removes the older version, which no
/// reader can reach by then.
/// </summary>
internal struct VersionRecord
{
    public long Main;

    /// <summary>The revision that created the key; zero in a tombstone.</summary>
    public long Created;

    /// <summary>The number of puts since the key was created, from 1; zero in a tombstone.</summary>
    public long Version;

    public long Lease;
    public int Sub;

    /// <summary>The length of the stored <c>mvccpb.KeyValue</c>.</summary>
    public int StoredBytes;

    /// <summary>The previous version of the key; 0 if there is none or it was removed.</summary>
    public uint Previous;

    /// <summary>The next version of the key; 0 in the newest.</summary>
    public uint Next;

    public readonly bool IsTombstone => Version == 0;

    /// <summary>True if this version creates or deletes the key.</summary>
    public readonly bool ChangesLiveness => Version <= 1;
}
