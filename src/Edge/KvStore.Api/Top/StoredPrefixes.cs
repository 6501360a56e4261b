using KvStore.Mvcc;

namespace KvStore.Api;

/// <summary>
/// Finds the prefixes that a <see cref="PrefixRule"/> groups keys by, and measures them in the index. Each costs O(log
/// n), however many keys it has.
/// </summary>
internal sealed class StoredPrefixes(MvccReader index, PrefixRule rule)
{
    /// <summary>
    /// This many evenly spaced samples find every prefix that has at least a thousandth of the keys or bytes.
    /// </summary>
    private const int Probes = 1000;

    public RangeSize Total { get; } = SizeBelow(index, rule.Prefix);

    /// <summary>
    /// All prefixes to report; if there are more than <paramref name="rowsMax"/>, only those found by sampling.
    /// </summary>
    public HashSet<ReadOnlyMemory<byte>> Names(int rowsMax, out bool isTruncated)
    {
        var names = new HashSet<ReadOnlyMemory<byte>>(NameComparer.Instance);
        var first = index.Measure([], [0]).Minus(index.Measure(rule.Prefix, [0]));
        long passed = 0;
        while (passed < Total.Keys && names.Count < rowsMax)
        {
            var name = NameAt(first.Keys + passed, inBytes: false);
            names.Add(name);
            passed += SizeOf(name, out _).Keys;
        }

        isTruncated = passed < Total.Keys;
        if (!isTruncated)
            return names;
        names.Clear();
        for (var probe = 0; probe < Probes; probe++)
        {
            names.Add(NameAt(first.Keys + (Total.Keys * probe / Probes), inBytes: false));
            names.Add(NameAt(first.Bytes + (Total.Bytes * probe / Probes), inBytes: true));
        }

        return names;
    }

    public RangeSize SizeOf(ReadOnlySpan<byte> name, out bool isKey)
    {
        rule.NameLength(name, out isKey);
        return isKey ? index.Measure(name, []) : SizeBelow(index, name);
    }

    private byte[] NameAt(long position, bool inBytes)
    {
        var key = index.KeyAt(position, inBytes);
        return key[..rule.NameLength(key, out _)].ToArray();
    }

    private static RangeSize SizeBelow(MvccReader index, ReadOnlySpan<byte> prefix)
    {
        var stem = prefix.TrimEnd(byte.MaxValue);
        if (stem.IsEmpty)
            return index.Measure(prefix, [0]);
        Span<byte> end = stackalloc byte[stem.Length];
        stem.CopyTo(end);
        end[^1]++;
        return index.Measure(prefix, end);
    }
}
