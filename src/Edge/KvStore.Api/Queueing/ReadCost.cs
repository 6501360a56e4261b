using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Estimates the work of a read before it runs.</summary>
internal static class ReadCost
{
    /// <summary>True if the read may visit many keys even though its response is small.</summary>
    public static bool MayScan(ReadKind kind, ReadOnlySpan<byte> request)
    {
        if (kind != ReadKind.Range || !RangeFields.TryRead(request, out var range))
            return true;
        return !range.End.IsEmpty && (range.HasRevisionFilters || RangeEvaluator.IsSorted(range));
    }

    /// <summary>The rough size of a range's response, from the present keys, in logarithmic time.</summary>
    public static long BytesOfRange(IKvNode node, ReadOnlySpan<byte> request)
    {
        if (!RangeFields.TryRead(request, out var range) || range.CountOnly)
            return 0;
        using var view = node.OpenView();
        var size = view.Measure(range.Key, range.End);
        return range.Limit > 0 && range.Limit < size.Keys ? size.Bytes / size.Keys * range.Limit : size.Bytes;
    }
}
