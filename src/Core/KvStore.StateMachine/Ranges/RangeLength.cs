using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// The size of the pairs in a Range response, measured from the index alone: no value is read. Pure; any thread that
/// may use the reader.
/// </summary>
/// <param name="Pairs">The number of pairs.</param>
/// <param name="Bytes">Their encoded size, with tags and lengths.</param>
/// <param name="PairBytesMax">The size of the largest pair.</param>
/// <param name="HasMore">True if the limit leaves pairs out.</param>
public readonly record struct RangeLength(long Pairs, long Bytes, int PairBytesMax, bool HasMore)
{
    /// <summary>How many pairs were written earlier than the pair before them.</summary>
    public long StepsBack { get; private init; }

    /// <summary>Measures the range as if read in key order. Zero if its revision cannot be read.</summary>
    public static RangeLength Of(MvccReader reader, in RangeFields range)
    {
        if (range.CountOnly || RangeEvaluator.CheckRevision(reader, range.Revision) is not null)
            return default;
        var cursor = reader.Seek(range.Key, range.End, RangeEvaluator.At(reader, range));
        return cursor.MoveNext() ? From(cursor, range, long.MaxValue) : default;
    }

    /// <summary>A byte limit that is enough for <see cref="RangeEvaluator.Evaluate"/> to answer the range.</summary>
    public static long BytesToBuild(MvccReader reader, in RangeFields range) =>
        RangeEvaluator.IsSorted(range) ? RangeSort.BytesAtMost(reader, range) : Of(reader, range).Bytes;

    /// <summary>
    /// A lower bound for the <c>bytesMax</c> that <see cref="RangeEvaluator.Evaluate"/> needs to answer the range.
    /// </summary>
    public static long BytesAtLeast(MvccReader reader, in RangeFields range) =>
        RangeEvaluator.IsSorted(range) && range.Limit > 0 ? 0 : Of(reader, range).Bytes;

    /// <summary>
    /// Measures from the cursor's current key, and stops above <paramref name="bytesMax"/>. The caller's cursor does
    /// not move.
    /// </summary>
    internal static RangeLength From(KeyCursor cursor, in RangeFields range, long bytesMax)
    {
        var pairs = 0L;
        var bytes = 0L;
        var pairBytesMax = 0;
        var stepsBack = 0L;
        var last = default(ItemRevision);
        do
        {
            var version = cursor.Version;
            if (!RangeEvaluator.Passes(range, version))
                continue;
            if (range.Limit > 0 && pairs == range.Limit)
                return new RangeLength(pairs, bytes, pairBytesMax, HasMore: true) { StepsBack = stepsBack };
            var pair = OfPair(range, range.KeysOnly ? cursor.Key : default, version);
            pairs++;
            bytes += pair;
            pairBytesMax = Math.Max(pairBytesMax, pair);
            stepsBack += version.Modified < last ? 1 : 0;
            last = version.Modified;
        } while (bytes <= bytesMax && cursor.MoveNext());
        return new RangeLength(pairs, bytes, pairBytesMax, HasMore: false) { StepsBack = stepsBack };
    }

    /// <summary>
    /// The number of bytes that <see cref="RangeEvaluator.WritePair"/> appends. The key is needed only for keys_only.
    /// </summary>
    internal static int OfPair(in RangeFields range, ReadOnlySpan<byte> key, in KeyVersion version)
    {
        var bytes = range.KeysOnly ? KeyValueWire.SizeOfKeyOnly(key, version) : version.StoredBytes;
        return 1 + Wire.VarintSize((ulong)bytes) + bytes;
    }
}
