using KvStore.Primitives;

namespace KvStore.Server.Tests;

/// <summary>
/// What an application writes. Each step puts one key of each group, so long-lived values lie among short-lived values
/// of other sizes. The first group is the long-lived one, and holds most of the data. A step writes it last.
/// </summary>
/// <param name="Groups">The kinds of keys.</param>
/// <param name="StepsPerTxn">The steps that share a transaction.</param>
/// <param name="BurstTxns">The transactions between two quiet times.</param>
internal sealed record DataShape(KeyGroup[] Groups, int StepsPerTxn, int BurstTxns)
{
    private const int LongLivedBytes = 24_000_000;

    /// <summary>Limits the bytes of a step, so that a short run can replace all long-lived values.</summary>
    private const int StepBytesPerLongLivedByteMax = 7;

    /// <summary>With four groups, a transaction then has at most etcd's 128 operations.</summary>
    private const int StepsPerTxnMax = 16;

    /// <summary>A little more than a block of the store's files.</summary>
    private const int FullBlockBytes = 8300;

    /// <summary>How far the size of a value may be from its group's mean.</summary>
    public required int SpreadPercent { get; init; }

    /// <summary>After this many transactions, the data has its steady size.</summary>
    public int TxnsToFill => (Groups[0].Keys / StepsPerTxn) + 1;

    public int TxnBytes => StepsPerTxn * Groups.Sum(static group => group.ValueBytes);

    public static DataShape Draw(Prng prng)
    {
        int[] sizes;
        do sizes = [.. Enumerable.Range(0, 2 + prng.Below(3)).Select(_ => DrawValueBytes(prng))];
        while (sizes.Sum() > StepBytesPerLongLivedByteMax * sizes[0]);

        // Random sizes average out what depends on a value's place in its block. So some shapes repeat with the blocks.
        var followsBlocks = prng.Chance(1, 3);
        if (followsBlocks)
            sizes = [.. sizes.Select(bytes => bytes * FullBlockBytes / sizes.Sum())];

        var groups = new KeyGroup[sizes.Length];
        for (var i = 0; i < groups.Length; i++)
        {
            var keys = i == 0 ? LongLivedBytes / sizes[0] : (int)prng.Between(StepsPerTxnMax, 200);
            groups[i] = new KeyGroup(keys, sizes[i], IsQueue: prng.Chance(1, 2), Compresses: prng.Chance(1, 6));
        }

        return new DataShape(groups, (int)prng.Between(2, StepsPerTxnMax), BurstTxns: (int)prng.Between(10, 300))
        {
            SpreadPercent = followsBlocks ? 1 : 20,
        };
    }

    public override string ToString() =>
        $"{string.Join(" + ", Groups)}; {StepsPerTxn} of each in a transaction; bursts of {BurstTxns}";

    /// <summary>From 200 bytes to 20 kB, evenly on a logarithmic scale.</summary>
    private static int DrawValueBytes(Prng prng) => (int)(200 * Math.Pow(100, prng.Below(1000) / 1000.0));
}

/// <summary>Keys with values of about one size.</summary>
/// <param name="Keys">How many exist at a time.</param>
/// <param name="ValueBytes">The mean size of a value.</param>
/// <param name="IsQueue">A step adds a new key and deletes the oldest. Otherwise it overwrites a random key.</param>
/// <param name="Compresses">Half of each value is zeros.</param>
internal sealed record KeyGroup(int Keys, int ValueBytes, bool IsQueue, bool Compresses)
{
    public override string ToString() =>
        $"{Keys} x {ValueBytes} B{(IsQueue ? " queued" : "")}{(Compresses ? " compressible" : "")}";
}
