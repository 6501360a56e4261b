using System.Numerics;
using System.Runtime.InteropServices;

namespace KvStore.Primitives;

/// <summary>
/// CRC-32C (Castagnoli, RFC 3720 appendix B.4), in hardware if available. One call's result can start the next, so that
/// records can be chained.
/// </summary>
public static class Crc32C
{
    /// <summary>
    /// The processor can begin a step in each cycle, but a step takes three. So long data is divided into stripes of
    /// three parts with this size, whose sums are computed side by side, and then joined.
    /// </summary>
    private const int PartBytes = 1024;

    private const int PartWords = PartBytes / sizeof(ulong);

    /// <summary>For each of a sum's four bytes and each of its values: what it becomes over a part of zeros.</summary>
    private static readonly uint[] _overZeros = MakeOverZeros();

    /// <summary>Continues <paramref name="crc"/> (zero at the start) over <paramref name="data"/>.</summary>
    public static uint Append(uint crc, ReadOnlySpan<byte> data)
    {
        crc = ~crc;
        for (; data.Length >= 3 * PartBytes; data = data[(3 * PartBytes)..])
            crc = AppendStripe(crc, MemoryMarshal.Cast<byte, ulong>(data));
        while (data.Length >= sizeof(ulong))
        {
            crc = BitOperations.Crc32C(crc, MemoryMarshal.Read<ulong>(data));
            data = data[sizeof(ulong)..];
        }

        foreach (var b in data)
            crc = BitOperations.Crc32C(crc, b);
        return ~crc;
    }

    public static uint Of(ReadOnlySpan<byte> data) => Append(0, data);

    private static uint AppendStripe(uint crc, ReadOnlySpan<ulong> words)
    {
        var first = words[..PartWords];
        var second = words.Slice(PartWords, PartWords);
        var third = words.Slice(2 * PartWords, PartWords);
        var ofSecond = 0u;
        var ofThird = 0u;
        for (var i = 0; i < PartWords; i++)
        {
            crc = BitOperations.Crc32C(crc, first[i]);
            ofSecond = BitOperations.Crc32C(ofSecond, second[i]);
            ofThird = BitOperations.Crc32C(ofThird, third[i]);
        }

        // A CRC is linear: continuing a sum over a part equals continuing it over zeros, plus the part's own sum.
        return OverZeros(OverZeros(crc) ^ ofSecond) ^ ofThird;
    }

    private static uint OverZeros(uint crc) =>
        _overZeros[(byte)crc]
        ^ _overZeros[256 + (byte)(crc >> 8)]
        ^ _overZeros[512 + (byte)(crc >> 16)]
        ^ _overZeros[768 + (crc >> 24)];

    private static uint[] MakeOverZeros()
    {
        var table = new uint[sizeof(uint) * 256];
        for (var i = 0; i < table.Length; i++)
        {
            var crc = (uint)(i % 256) << (8 * (i / 256));
            for (var word = 0; word < PartWords; word++)
                crc = BitOperations.Crc32C(crc, 0UL);
            table[i] = crc;
        }

        return table;
    }
}
