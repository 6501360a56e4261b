using System.Runtime.CompilerServices;
using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Answers a Range with sorting. It collects the metadata of the pairs in the range, sorts them, and copies them up to
/// the limit. With a limit, it keeps only the first pairs so far, so the first or last key of any range needs little
/// memory. Equal pairs stay in key order, in both directions; in etcd their order is undefined.
/// </summary>
internal static class RangeSort
{
    /// <summary>
    /// At least this many pairs beyond the limit are collected before the list is sorted and trimmed.
    /// </summary>
    private const int SurplusMin = 64;

    public static EtcdError? Write(MvccReader reader, in RangeFields range, Revision at, ByteWriter body, int bytesMax)
    {
        var bytes = new ByteWriter();
        var pairs = new List<Pair>();
        if (Collect(reader, range, at, pairs, ref bytes, bytesMax) is { } error)
            return error;
        Sort(range, pairs, bytes);

        var limited = range.Limit > 0 && pairs.Count > range.Limit;
        var count = limited ? (int)range.Limit : pairs.Count;
        var start = body.WrittenCount;
        var batch = new PairBatch(reader, body);
        for (var i = 0; i < count; i++)
        {
            var pair = pairs[i];
            var key = bytes.WrittenSpan.Slice(pair.KeyStart, pair.KeyLength);
            if (body.WrittenCount - start > bytesMax - RangeLength.OfPair(range, key, pair.Version))
                return EtcdErrors.ResponseTooLarge;
            RangeEvaluator.WritePair(ref batch, range, key, pair.Version, body);
        }

        batch.Finish();
        RangeEvaluator.WriteMore(body, limited);
        return null;
    }

    /// <summary>
    /// An upper bound for the bytes that <see cref="Write"/> needs, for the response or for sorting. No value is read.
    /// </summary>
    public static long BytesAtMost(MvccReader reader, in RangeFields range)
    {
        var all = range with { Limit = 0 };
        var sent = RangeLength.Of(reader, all);
        var limit = range.Limit > 0 ? Math.Min(range.Limit, sent.Pairs) : sent.Pairs;
        var collected = Math.Min(sent.Pairs, (2 * (limit + 1)) + SurplusMin);
        var copied =
            range.SortTarget == SortTargets.Value ? RangeLength.Of(reader, all with { KeysOnly = false })
            : range.KeysOnly ? sent
            : default;
        return Math.Max(collected * Unsafe.SizeOf<Pair>(), Math.Max(AtMost(sent, limit), AtMost(copied, collected)));

        static long AtMost(in RangeLength length, long pairs) => Math.Min(length.Bytes, pairs * length.PairBytesMax);
    }

    private static EtcdError? Collect(
        MvccReader reader,
        in RangeFields range,
        Revision at,
        List<Pair> pairs,
        ref ByteWriter bytes,
        int bytesMax
    )
    {
        var byValue = range.SortTarget == SortTargets.Value;
        var left = FetchLimit(range);
        // Keep one pair beyond the limit, to know whether to set `more`.
        var kept = range.Limit is > 0 and < int.MaxValue ? (int)range.Limit + 1 : int.MaxValue;
        var keyOrder = 0;
        var stored = new ByteWriter();
        var cursor = reader.Seek(range.Key, range.End, at);
        while (left-- > 0 && cursor.MoveNext())
        {
            var version = cursor.Version;
            if (!RangeEvaluator.Passes(range, version))
                continue;
            var pair = new Pair { Version = version, KeyOrder = keyOrder++ };
            if (range.KeysOnly)
            {
                pair.KeyStart = bytes.WrittenCount;
                pair.KeyLength = cursor.Key.Length;
                bytes.Write(cursor.Key);
            }

            if (byValue)
            {
                stored.Clear();
                reader.CopyKeyValue(version, stored);
                var value = KeyValueFields.ValueOf(stored.WrittenSpan);
                pair.ValueStart = bytes.WrittenCount;
                pair.ValueLength = value.Length;
                bytes.Write(value);
            }

            // Values and pairs are kept in memory until they are sorted, so they count against the same limit as the
            // response.
            if (bytes.WrittenCount > bytesMax || pairs.Count > bytesMax / Unsafe.SizeOf<Pair>())
                return EtcdErrors.ResponseTooLarge;
            pairs.Add(pair);
            if (pairs.Count - kept >= Math.Max(kept, SurplusMin))
                bytes = KeepFirst(range, pairs, bytes, kept);
        }

        return null;
    }

    /// <summary>
    /// Sorts the pairs and keeps the first <paramref name="count"/>. Returns a buffer with only their keys and values.
    /// </summary>
    private static ByteWriter KeepFirst(in RangeFields range, List<Pair> pairs, ByteWriter bytes, int count)
    {
        Sort(range, pairs, bytes);
        pairs.RemoveRange(count, pairs.Count - count);
        if (bytes.WrittenCount == 0)
            return bytes;
        var kept = new ByteWriter();
        for (var i = 0; i < count; i++)
        {
            var pair = pairs[i];
            pairs[i] = pair with { KeyStart = kept.WrittenCount, ValueStart = kept.WrittenCount + pair.KeyLength };
            kept.Write(bytes.WrittenSpan.Slice(pair.KeyStart, pair.KeyLength));
            kept.Write(Value(bytes, pair));
        }

        return kept;
    }

    private static long FetchLimit(in RangeFields range)
    {
        var unlimited = range.Limit <= 0 || !RangeEvaluator.IsKeyOrder(range) || range.HasRevisionFilters;
        return unlimited || range.Limit == long.MaxValue ? long.MaxValue : range.Limit + 1;
    }

    private static void Sort(in RangeFields range, List<Pair> pairs, ByteWriter bytes)
    {
        var sign = range.SortOrder == SortOrders.Descend ? -1 : 1;
        if (range.SortTarget == SortTargets.Key)
        {
            pairs.Sort((left, right) => sign * left.KeyOrder.CompareTo(right.KeyOrder));
            return;
        }

        var target = range.SortTarget;
        pairs.Sort(
            (left, right) =>
            {
                var order =
                    target == SortTargets.Value
                        ? Value(bytes, left).SequenceCompareTo(Value(bytes, right))
                        : Number(target, left.Version).CompareTo(Number(target, right.Version));
                return order != 0 ? sign * order : left.KeyOrder.CompareTo(right.KeyOrder);
            }
        );
    }

    private static ReadOnlySpan<byte> Value(ByteWriter bytes, in Pair pair) =>
        bytes.WrittenSpan.Slice(pair.ValueStart, pair.ValueLength);

    private static long Number(int target, in KeyVersion version) =>
        target switch
        {
            SortTargets.Version => version.Version,
            SortTargets.Create => version.Created.Value,
            _ => version.Modified.Main.Value,
        };

    private record struct Pair
    {
        public KeyVersion Version;
        public int KeyStart;
        public int KeyLength;
        public int ValueStart;
        public int ValueLength;
        public int KeyOrder;
    }
}
