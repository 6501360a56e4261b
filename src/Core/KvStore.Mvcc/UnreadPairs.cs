using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// The pairs of a <see cref="PairBatch"/> whose places are still empty. They are first all added, and then read in the
/// order of their revisions, a step at a time. One caller at a time.
/// </summary>
internal sealed class UnreadPairs
{
    /// <summary>A step ends with the pair that reaches this size.</summary>
    public const int StepBytesMax = 1 << 20;

    // A ByteWriter takes its large arrays from a pool, and keeps to the heap's limit.
    private readonly ByteWriter _pairs = new(initialCapacity: 1024);
    private int _read;

    /// <summary>The number of pairs that were added; zero once all are read.</summary>
    public int Count => _pairs.WrittenCount / Unsafe.SizeOf<UnreadPair>();

    public void Add(UnreadPair pair)
    {
        Check.That(_read == 0, "all pairs of a batch are added before the first is read");
        MemoryMarshal.Write(_pairs.Take(Unsafe.SizeOf<UnreadPair>()), in pair);
    }

    public void ReadSome(MvccReader reader, Span<byte> destination)
    {
        var pairs = MemoryMarshal.Cast<byte, UnreadPair>(_pairs.Written(0, _pairs.WrittenCount));
        if (_read == 0)
            StoreOrder.Sort(pairs);
        var count = StepLength(pairs[_read..], reader.StepPairsMax);
        Read(reader, pairs.Slice(_read, count), destination);
        _read += count;
        if (_read == pairs.Length)
            _pairs.Release();
    }

    private static int StepLength(ReadOnlySpan<UnreadPair> pairs, int pairsMax)
    {
        var count = 0;
        for (var bytes = 0L; count < Math.Min(pairs.Length, pairsMax) && bytes < StepBytesMax; count++)
            bytes += pairs[count].Place.Length;
        return count;
    }

    private static void Read(MvccReader reader, ReadOnlySpan<UnreadPair> pairs, Span<byte> destination)
    {
        var placesBytes = pairs.Length * Unsafe.SizeOf<ValuePlace>();
        var keysBytes = pairs.Length * StoreKeys.RevisionKeyBytes;
        var rented = LargeArrays.Pool.Rent(placesBytes + keysBytes);
        var places = MemoryMarshal.Cast<byte, ValuePlace>(rented.AsSpan(0, placesBytes));
        var keys = rented.AsSpan(placesBytes, keysBytes);
        for (var i = 0; i < pairs.Length; i++)
        {
            places[i] = pairs[i].Place;
            StoreKeys.WriteRevisionKey(keys[(i * StoreKeys.RevisionKeyBytes)..], pairs[i].Revision);
        }

        var found = reader.TryCopyMany(keys, places, destination);
        Check.That(found, "every version that a reader can reach is stored, with the length that the index has");
        LargeArrays.Pool.Return(rented);
    }
}

/// <summary>A stored pair, and the part of a buffer that is kept for it.</summary>
internal readonly record struct UnreadPair(ItemRevision Revision, ValuePlace Place) : IStoredPair;
