using System.Collections;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// A filter of the keys that were added more than once. It may take a single key for a repeated one, but never the
/// other way round. After a compaction most keys have one version, and so need no seek in the store.
/// </summary>
internal sealed class RepeatedKeys
{
    private const int BitsMin = 1 << 10;

    /// <summary>16 MiB for each set. Of 10 million single keys, 7 % are taken for repeated ones.</summary>
    private const int BitsMax = 1 << 27;

    private readonly BitArray _once;
    private readonly BitArray _again;

    /// <summary>A small store gets a small filter.</summary>
    public RepeatedKeys(long storeBytes)
    {
        var bits = (int)Math.Clamp(storeBytes, BitsMin, BitsMax);
        _once = new BitArray(bits);
        _again = new BitArray(bits);
    }

    public void Add(ReadOnlySpan<byte> key)
    {
        var bit = BitOf(key);
        _again[bit] = _once[bit];
        _once[bit] = true;
    }

    public bool MayContain(ReadOnlySpan<byte> key) => _again[BitOf(key)];

    private int BitOf(ReadOnlySpan<byte> key) => (int)(Crc32C.Of(key) % (uint)_once.Length);
}
