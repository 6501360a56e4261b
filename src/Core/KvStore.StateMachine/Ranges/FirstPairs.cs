using System.Runtime.CompilerServices;
using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// The pairs of a sorted range, which may be added in any order. With a limit, it keeps only the first pairs so far, so
/// the first or last key of any range needs little memory. Equal pairs stay in key order, in both directions; in etcd
/// their order is undefined. One caller at a time.
/// </summary>
internal sealed class FirstPairs
{
    /// <summary>
    /// At least this many pairs beyond the limit are collected before the list is sorted and trimmed.
    /// </summary>
    private const int SurplusMin = 64;

    private readonly int _target;
    private readonly int _sign;
    private readonly bool _keepsKeys;
    private readonly int _kept;
    private readonly int _bytesMax;
    private readonly List<Pair> _pairs = [];
    private ByteWriter _bytes = new();

    /// <summary>The last pair that the latest trimming has kept.</summary>
    private Pair? _last;

    public FirstPairs(in RangeFields range, int bytesMax)
    {
        _target = range.SortTarget;
        _sign = range.SortOrder == SortOrders.Descend ? -1 : 1;
        _keepsKeys = range.KeysOnly;
        // Keep one pair beyond the limit, to know whether to set `more`.
        _kept = range.Limit is > 0 and < int.MaxValue ? (int)range.Limit + 1 : int.MaxValue;
        _bytesMax = bytesMax;
    }

    /// <summary>The memory for a pair, without its key and value.</summary>
    public static int PairBytes => Unsafe.SizeOf<Pair>();

    public int Count => _pairs.Count;

    /// <summary>The most pairs that are held at once for a range with this limit.</summary>
    public static long HeldAtMost(long limit) => (2 * (limit + 1)) + SurplusMin;

    /// <summary>True if a pair with this value comes after enough others, when the range is sorted by value.</summary>
    public bool IsBeyondLimit(ReadOnlySpan<byte> value, int keyOrder) =>
        _last is { } last && InSortOrder(value.SequenceCompareTo(ValueOf(last)), keyOrder, last.KeyOrder) > 0;

    /// <summary>
    /// False if there is no memory for the pair. Keys, values and pairs are kept until they are sorted, so they count
    /// against the same limit as the response. <paramref name="keyOrder"/> rises with the key.
    /// </summary>
    public bool TryAdd(ReadOnlySpan<byte> key, in KeyVersion version, ReadOnlySpan<byte> value, int keyOrder)
    {
        var keptKey = _keepsKeys ? key : default;
        var pair = new Pair(version, _bytes.WrittenCount, keptKey.Length, value.Length, keyOrder);
        if (_target != SortTargets.Value && _last is { } last && Compare(pair, last) > 0)
            return true;
        if ((long)pair.Start + pair.KeyLength + pair.ValueLength > _bytesMax || _pairs.Count > _bytesMax / PairBytes)
            return false;
        _bytes.Write(keptKey);
        _bytes.Write(value);
        _pairs.Add(pair);
        if (_pairs.Count - _kept >= Math.Max(_kept, SurplusMin))
            Trim();
        return true;
    }

    public void Sort() => _pairs.Sort(Compare);

    public KeyVersion VersionAt(int index) => _pairs[index].Version;

    /// <summary>Empty unless the range is keys_only. Otherwise the stored pair has the key.</summary>
    public ReadOnlySpan<byte> KeyAt(int index) =>
        _bytes.WrittenSpan.Slice(_pairs[index].Start, _pairs[index].KeyLength);

    private void Trim()
    {
        Sort();
        _pairs.RemoveRange(_kept, _pairs.Count - _kept);
        if (_bytes.WrittenCount > 0)
            DropUnusedBytes();
        _last = _pairs[^1];
    }

    private void DropUnusedBytes()
    {
        var used = new ByteWriter();
        for (var i = 0; i < _pairs.Count; i++)
        {
            var pair = _pairs[i];
            _pairs[i] = pair with { Start = used.WrittenCount };
            used.Write(_bytes.WrittenSpan.Slice(pair.Start, pair.KeyLength + pair.ValueLength));
        }

        _bytes = used;
    }

    private int Compare(Pair left, Pair right)
    {
        var order = _target switch
        {
            SortTargets.Key => left.KeyOrder.CompareTo(right.KeyOrder),
            SortTargets.Value => ValueOf(left).SequenceCompareTo(ValueOf(right)),
            SortTargets.Version => left.Version.Version.CompareTo(right.Version.Version),
            SortTargets.Create => left.Version.Created.CompareTo(right.Version.Created),
            _ => left.Version.Modified.Main.CompareTo(right.Version.Modified.Main),
        };
        return InSortOrder(order, left.KeyOrder, right.KeyOrder);
    }

    private int InSortOrder(int ascendingOrder, int leftKeyOrder, int rightKeyOrder) =>
        ascendingOrder != 0 ? _sign * Math.Sign(ascendingOrder) : leftKeyOrder.CompareTo(rightKeyOrder);

    private ReadOnlySpan<byte> ValueOf(in Pair pair) =>
        _bytes.WrittenSpan.Slice(pair.Start + pair.KeyLength, pair.ValueLength);

    /// <summary>The pair's key begins at <paramref name="Start"/> in the buffer, and its value follows.</summary>
    private readonly record struct Pair(KeyVersion Version, int Start, int KeyLength, int ValueLength, int KeyOrder);
}
