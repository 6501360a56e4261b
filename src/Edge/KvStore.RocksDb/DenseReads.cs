using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Reads keys that lie close together with one iterator. A step to the next row costs a quarter of a search. Only the
/// iterator can tell how close the keys are, because compactions remove rows, and deleted rows stay in the files for a
/// while. So each key that is found earns credit, each other row uses some, and the scan ends when none is left. Any
/// thread.
/// </summary>
internal sealed class DenseReads(RocksStoreOptions options) : IDisposable
{
    /// <summary>Fewer keys than this do not repay the opening of an iterator.</summary>
    private const int KeysMin = 16;

    /// <summary>A failed attempt costs about ten searches, so it is made blindly only for this many keys.</summary>
    private const int BlindKeysMin = 128;

    /// <summary>Costs are in bytes of values. A step takes as long as reading and decompressing this many.</summary>
    private const int StepCost = 512;

    /// <summary>What a search costs more than a step.</summary>
    private const int SearchCost = 5 * StepCost;

    private const int FirstCredit = 4 * SearchCost;

    /// <summary>Enough for the chance gaps in a dense range, and little to lose where that range ends.</summary>
    private const int CreditMax = 32 * SearchCost;

    /// <summary>The unified layout has tombstones, which an iterator skips unseen. It stops after this many.</summary>
    private const int TombstonesMax = 4;

    private readonly ReadOptionsHandle _scanning = ReadOptionsHandle.ForShortSteps(
        options.BuffersScans ? RocksOrderedStore.ScanReadBytes : 0,
        TombstonesMax
    );

    /// <summary>True if the keys are many, or if the first of them are revisions that follow each other.</summary>
    public static bool IsWorthTrying(ReadOnlySpan<byte> keys, int count)
    {
        if (count < KeysMin)
            return false;
        if (count >= BlindKeysMin)
            return true;
        var keyLength = keys.Length / count;
        return RevisionKey.TryRead(keys[..keyLength], out var first)
            && RevisionKey.TryRead(keys.Slice((KeysMin - 1) * keyLength, keyLength), out var last)
            && RevisionKey.MainOf(last) - RevisionKey.MainOf(first) < 2 * KeysMin;
    }

    /// <summary>
    /// Reads the first keys of <see cref="IOrderedStore.TryGetMany"/>, and returns their number. It also stops at a
    /// missing key and at an error, which may lie in a row that nobody wants. A search for that key then finds out.
    /// </summary>
    public int Read(
        ColumnFamily family,
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination,
        DeletionMarks marks
    )
    {
        var keyLength = keys.Length / places.Length;
        using var rows = IteratorHandle.Open(family, _scanning);
        var count = 0;
        var credit = (long)FirstCredit;
        for (rows.Seek(keys[..keyLength]); rows.IsValid; rows.Next())
        {
            var key = keys.Slice(count * keyLength, keyLength);
            var value = rows.Value;
            var order = rows.Key.SequenceCompareTo(key);
            if (order < 0)
            {
                credit -= StepCost + value.Length;
                if (credit < 0)
                    break;
                continue;
            }

            var place = places[count];
            if (order > 0 || value.Length != place.Length || marks.Contains(key))
                break;
            value.CopyTo(destination.Slice(place.Start, place.Length));
            credit = Math.Min(credit + SearchCost, CreditMax);
            if (++count == places.Length)
                break;
        }

        return count;
    }

    public void Dispose() => _scanning.Dispose();
}
