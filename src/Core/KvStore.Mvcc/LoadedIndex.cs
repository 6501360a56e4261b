using KvStore.Platform;

namespace KvStore.Mvcc;

/// <summary>
/// The key index of a store, for one <see cref="MvccStore"/>. It keeps no reference to the store, so a start can build
/// it before it opens the store for writing.
/// </summary>
public sealed class LoadedIndex
{
    public LoadedIndex(IOrderedStore store) => State = new StoreLoading(store, Slabs).Load();

    internal IndexSlabs Slabs { get; } = new();

    internal LoadedStore State { get; }

    /// <summary>
    /// Reads the records that are neither in the index nor values, such as leases and users, to find damage.
    /// </summary>
    public static void ReadOtherTables(IOrderedStore store)
    {
        StoreRecords.Read(store, [], [StoreKeys.RevisionTable]);
        StoreRecords.Read(store, [StoreKeys.RevisionTable + 1], [StoreKeys.KeyTable]);
        StoreRecords.Read(store, [StoreKeys.KeyTable + 1], []);
    }
}
