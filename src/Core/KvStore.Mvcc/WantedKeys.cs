namespace KvStore.Mvcc;

/// <summary>
/// The keys whose events a read of the history returns, as sorted ranges that do not overlap. Immutable.
/// </summary>
public sealed class WantedKeys
{
    private readonly List<(byte[] From, byte[]? To)> _ranges = [];

    /// <param name="ranges">
    /// Non-empty ranges [From, To), which may overlap; a null To means no upper bound. The list is sorted in place.
    /// </param>
    public WantedKeys(List<(byte[] From, byte[]? To)> ranges)
    {
        ranges.Sort(static (left, right) => left.From.AsSpan().SequenceCompareTo(right.From));
        foreach (var range in ranges)
        {
            if (_ranges.Count == 0 || !IsBelow(range.From, _ranges[^1].To))
                _ranges.Add(range);
            else if (_ranges[^1].To is { } end && IsBelow(end, range.To))
                _ranges[^1] = (_ranges[^1].From, range.To);
        }
    }

    public static WantedKeys All => new([([], null)]);

    internal int Count => _ranges.Count;

    internal KeyBounds this[int range] => new(_ranges[range].From, _ranges[range].To is { } end ? end : [0]);

    public bool Contains(ReadOnlySpan<byte> key)
    {
        // Binary search for the first range that begins after the key.
        int low = 0,
            high = _ranges.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (key.SequenceCompareTo(_ranges[middle].From) >= 0)
                low = middle + 1;
            else
                high = middle;
        }

        return low > 0 && IsBelow(key, _ranges[low - 1].To);
    }

    private static bool IsBelow(ReadOnlySpan<byte> key, byte[]? end) => end is null || key.SequenceCompareTo(end) < 0;
}
