using KvStore.Platform;

namespace KvStore.Mvcc;

/// <summary>
/// Says which tables of a stopped member's store cannot be read to their end. Each property is the first failure in
/// its tables, or null.
/// </summary>
/// <param name="Values">The revision table. <see cref="ReadableValues"/> reads around its damage.</param>
/// <param name="KeyTable">The key table. <see cref="RebuiltKeyTable"/> derives it from the revision table.</param>
/// <param name="Others">Leases, users, members and the other small tables, of which the store has one copy.</param>
public sealed record DamagedTables(StorageException? Values, StorageException? KeyTable, StorageException? Others)
{
    /// <summary>Null if the store is sound.</summary>
    public StorageException? First => Others ?? KeyTable ?? Values;

    /// <summary>Reads every record of the store. <paramref name="onStep"/> is called often, and may throw.</summary>
    public static DamagedTables Find(IOrderedStore store, Action onStep)
    {
        StorageException? Read(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to) => FirstDamage(store, from, to, onStep);

        var values = Read([StoreKeys.RevisionTable], [StoreKeys.RevisionTable + 1]);
        var keyTable = Read([StoreKeys.KeyTable], [StoreKeys.KeyTable + 1]);
        // No table sorts before the revision table.
        var others = Read([StoreKeys.RevisionTable + 1], [StoreKeys.KeyTable]) ?? Read([StoreKeys.KeyTable + 1], []);
        return new DamagedTables(values, keyTable, others);
    }

    private static StorageException? FirstDamage(
        IOrderedStore store,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        Action onStep
    )
    {
        try
        {
            using var scan = store.Scan(from, to);
            while (scan.MoveNext())
            {
                if (StoredRevisions.IsPair(scan.Key))
                    RequireValidPair(scan.Key, scan.Value);
                onStep();
            }

            return null;
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            return failed;
        }
    }

    private static void RequireValidPair(ReadOnlySpan<byte> key, ReadOnlySpan<byte> pair)
    {
        var position = StoredRevisions.PlaceOf(key);
        if (StoredRevisions.FaultOf(position, pair) is { } wrong)
            throw new StorageException(StorageFailure.Corrupt, $"the store is damaged at revision {position}: {wrong}");
    }
}
