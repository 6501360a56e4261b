namespace KvStore.Decoding;

/// <summary>
/// Finds the items that differ between two lists, so that one inserted item does not make all later ones look changed.
/// </summary>
/// <remarks>Use one instance per comparison of two values: it bounds the total work.</remarks>
internal sealed class Alignment
{
    /// <summary>
    /// The largest table for the longest common subsequence: 4 MB. If the differing stretches of two lists need more,
    /// their items are paired by position.
    /// </summary>
    private const long CellsMax = 1 << 20;

    private long _cellsLeft = 4 * CellsMax;

    /// <summary>
    /// The old and new index of each changed item. After is null for a removed item, and Before for an added item.
    /// </summary>
    public IEnumerable<(int? Before, int? After)> Differences(string[] before, string[] after)
    {
        var start = before.AsSpan().CommonPrefixLength(after);
        var endBefore = before.Length;
        var endAfter = after.Length;
        while (endBefore > start && endAfter > start && before[endBefore - 1] == after[endAfter - 1])
        {
            endBefore--;
            endAfter--;
        }
        var b = start;
        var a = start;
        var common = Common(before[start..endBefore], after[start..endAfter])
            .Select(pair => (start + pair.Before, start + pair.After));
        foreach (var (nextBefore, nextAfter) in common.Append((endBefore, endAfter)))
        {
            while (b < nextBefore || a < nextAfter)
            {
                int? old = b < nextBefore ? b++ : null;
                int? now = a < nextAfter ? a++ : null;
                if (old is null || now is null || before[old.Value] != after[now.Value])
                    yield return (old, now);
            }

            b++;
            a++;
        }
    }

    /// <summary>A longest common subsequence.</summary>
    private IEnumerable<(int Before, int After)> Common(string[] before, string[] after)
    {
        var cells = (before.Length + 1L) * (after.Length + 1L);
        if (cells > Math.Min(CellsMax, _cellsLeft))
            yield break;
        _cellsLeft -= cells;
        // Replace each item by a number, so that long strings are not compared a million times.
        var numbers = new Dictionary<string, int>(StringComparer.Ordinal);
        var one = Array.ConvertAll(before, Number);
        var other = Array.ConvertAll(after, Number);
        var lengths = new int[one.Length + 1, other.Length + 1];
        for (var b = one.Length - 1; b >= 0; b--)
        {
            for (var a = other.Length - 1; a >= 0; a--)
                lengths[b, a] =
                    one[b] == other[a] ? lengths[b + 1, a + 1] + 1 : Math.Max(lengths[b + 1, a], lengths[b, a + 1]);
        }

        for (int b = 0, a = 0; b < one.Length && a < other.Length; )
        {
            if (one[b] == other[a])
                yield return (b++, a++);
            else if (lengths[b + 1, a] >= lengths[b, a + 1])
                b++;
            else
                a++;
        }

        int Number(string item) => numbers.TryAdd(item, numbers.Count) ? numbers.Count - 1 : numbers[item];
    }
}
