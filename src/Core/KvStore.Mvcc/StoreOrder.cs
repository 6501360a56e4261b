using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>Something that stands for a stored pair.</summary>
public interface IStoredPair
{
    ItemRevision Revision { get; }
}

/// <summary>
/// Sorts pairs by revision, which is their order in the store. It is a radix sort, because the revisions of a list
/// differ in few bits, and a sort by comparisons would take a seventh of a long list's time. Pure.
/// </summary>
public static class StoreOrder
{
    private const int DigitBits = 8;
    private const int Digits = 1 << DigitBits;

    public static void Sort<T>(Span<T> pairs)
        where T : unmanaged, IStoredPair
    {
        if (IsSorted<T>(pairs))
            return;
        // Only the bits in which some revisions differ need a pass.
        var first = pairs[0].Revision;
        var mainBits = 0UL;
        var subBits = 0UL;
        foreach (var pair in pairs)
        {
            mainBits |= (ulong)(pair.Revision.Main.Value ^ first.Main.Value);
            subBits |= (ulong)(pair.Revision.Sub ^ first.Sub);
        }

        var rented = LargeArrays.Pool.Rent(checked(pairs.Length * Unsafe.SizeOf<T>()));
        var spare = MemoryMarshal.Cast<byte, T>(rented.AsSpan())[..pairs.Length];
        for (var shift = 0; shift < LengthOf(subBits); shift += DigitBits)
            SortByDigit(pairs, spare, isOfMain: false, shift);
        for (var shift = 0; shift < LengthOf(mainBits); shift += DigitBits)
            SortByDigit(pairs, spare, isOfMain: true, shift);
        LargeArrays.Pool.Return(rented);
    }

    private static bool IsSorted<T>(ReadOnlySpan<T> pairs)
        where T : unmanaged, IStoredPair
    {
        for (var i = 1; i < pairs.Length; i++)
        {
            if (pairs[i].Revision < pairs[i - 1].Revision)
                return false;
        }

        return true;
    }

    private static int LengthOf(ulong bits) => 64 - BitOperations.LeadingZeroCount(bits);

    /// <summary>A counting sort, which keeps the order of pairs with the same digit.</summary>
    private static void SortByDigit<T>(Span<T> pairs, Span<T> spare, bool isOfMain, int shift)
        where T : unmanaged, IStoredPair
    {
        Span<int> starts = stackalloc int[Digits + 1];
        starts.Clear();
        foreach (var pair in pairs)
            starts[DigitOf(pair.Revision, isOfMain, shift) + 1]++;
        for (var digit = 1; digit < Digits; digit++)
            starts[digit] += starts[digit - 1];
        foreach (var pair in pairs)
            spare[starts[DigitOf(pair.Revision, isOfMain, shift)]++] = pair;
        spare.CopyTo(pairs);
    }

    private static int DigitOf(ItemRevision revision, bool isOfMain, int shift) =>
        (int)((isOfMain ? revision.Main.Value : revision.Sub) >> shift) & (Digits - 1);
}
