using System.Runtime.InteropServices;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Answers a Range with sorting. It offers the pairs of the range to <see cref="FirstPairs"/>, and copies those that
/// remain. Values are read only for the response, and to sort by value.
/// </summary>
internal static class RangeSort
{
    /// <summary>
    /// To sort by value, this many pairs are read in the store's order, in which they share blocks. Their addresses
    /// take 400 KB.
    /// </summary>
    private const int UnreadPairsMax = 16 << 10;

    /// <summary>Values are read into a buffer of this size, unless one is larger.</summary>
    private const int ReadBytesMax = 256 << 10;

    public static EtcdError? Write(MvccReader reader, in RangeFields range, Revision at, ByteWriter body, int bytesMax)
    {
        var first = new FirstPairs(range, bytesMax);
        if (!TryCollect(reader, range, at, first))
            return EtcdErrors.ResponseTooLarge;
        first.Sort();

        var limited = range.Limit > 0 && first.Count > range.Limit;
        var count = limited ? (int)range.Limit : first.Count;
        var start = body.WrittenCount;
        var batch = new PairBatch(reader, body);
        for (var i = 0; i < count; i++)
        {
            var version = first.VersionAt(i);
            var key = first.KeyAt(i);
            if (body.WrittenCount - start > bytesMax - RangeLength.OfPair(range, key, version))
                return EtcdErrors.ResponseTooLarge;
            RangeEvaluator.WritePair(ref batch, range, key, version, body);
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
        var collected = Math.Min(sent.Pairs, FirstPairs.HeldAtMost(limit));
        var copied =
            range.SortTarget == SortTargets.Value ? RangeLength.Of(reader, all with { KeysOnly = false })
            : range.KeysOnly ? sent
            : default;
        return Math.Max(collected * FirstPairs.PairBytes, Math.Max(AtMost(sent, limit), AtMost(copied, collected)));

        static long AtMost(in RangeLength length, long pairs) => Math.Min(length.Bytes, pairs * length.PairBytesMax);
    }

    /// <summary>False if the pairs need too much memory.</summary>
    private static bool TryCollect(MvccReader reader, in RangeFields range, Revision at, FirstPairs first)
    {
        var unread = range.SortTarget == SortTargets.Value ? new List<UnreadValue>() : null;
        var left = FetchLimit(range);
        var keyOrder = 0;
        var cursor = reader.Seek(range.Key, range.End, at);
        while (left-- > 0 && cursor.MoveNext())
        {
            var version = cursor.Version;
            if (!RangeEvaluator.Passes(range, version))
                continue;
            keyOrder++;
            if (unread is null)
            {
                if (!first.TryAdd(range.KeysOnly ? cursor.Key : default, version, value: default, keyOrder))
                    return false;
                continue;
            }

            unread.Add(new UnreadValue(version.Address, keyOrder));
            if (unread.Count == UnreadPairsMax && !TryCollectValues(reader, at, unread, first))
                return false;
        }

        return unread is null || TryCollectValues(reader, at, unread, first);
    }

    /// <summary>Reads the values in the store's order, offers their pairs, and empties the list.</summary>
    private static bool TryCollectValues(MvccReader reader, Revision at, List<UnreadValue> unread, FirstPairs first)
    {
        var rest = CollectionsMarshal.AsSpan(unread);
        StoreOrder.Sort(rest);
        var stored = new ByteWriter();
        while (!rest.IsEmpty)
        {
            var count = ReadFirst(reader, rest, stored);
            var start = 0;
            foreach (var pair in rest[..count])
            {
                if (!TryCollectValue(reader, at, pair, stored.WrittenSpan.Slice(start, pair.Address.Bytes), first))
                    return false;
                start += pair.Address.Bytes;
            }

            rest = rest[count..];
        }

        stored.Release();
        unread.Clear();
        return true;
    }

    /// <summary>Replaces the buffer's content with the first pairs, back to back, and returns their number.</summary>
    private static int ReadFirst(MvccReader reader, ReadOnlySpan<UnreadValue> unread, ByteWriter stored)
    {
        var count = 1;
        long bytes = unread[0].Address.Bytes;
        while (count < unread.Length && bytes + unread[count].Address.Bytes <= ReadBytesMax)
            bytes += unread[count++].Address.Bytes;
        stored.Clear();
        stored.Reserve(bytes);
        var batch = new PairBatch(reader, stored);
        foreach (var pair in unread[..count])
            batch.Append(pair.Address);
        batch.Finish();
        return count;
    }

    private static bool TryCollectValue(
        MvccReader reader,
        Revision at,
        UnreadValue pair,
        ReadOnlySpan<byte> stored,
        FirstPairs first
    )
    {
        var value = KeyValueFields.ValueOf(stored);
        if (first.IsBeyondLimit(value, pair.KeyOrder))
            return true;
        var key = StoredRevisions.KeyOf(stored);
        if (!reader.TryGet(key, at, out var version) || version.Address != pair.Address)
            throw new StorageException(StorageFailure.Corrupt, $"the pair of revision {pair.Revision} has a wrong key");
        return first.TryAdd(key, version, value, pair.KeyOrder);
    }

    private static long FetchLimit(in RangeFields range)
    {
        var unlimited = range.Limit <= 0 || !RangeEvaluator.IsKeyOrder(range) || range.HasRevisionFilters;
        return unlimited || range.Limit == long.MaxValue ? long.MaxValue : range.Limit + 1;
    }

    private readonly record struct UnreadValue(PairAddress Address, int KeyOrder) : IStoredPair
    {
        public ItemRevision Revision => Address.Revision;
    }
}
