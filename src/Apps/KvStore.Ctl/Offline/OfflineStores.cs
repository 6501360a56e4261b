using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>
/// Opens the stores of a stopped member so that its user can still start it. An existing store is only read, because
/// opening it for writing would replace files. A new store goes to the owner of <paramref name="files"/> when it is
/// closed, which is before it can become the member's store.
/// </summary>
internal sealed class OfflineStores(OsFileSystem files) : IOrderedStoreProvider
{
    private readonly RocksStoreOptions _options = new();

    public IOrderedStore Open(string directory) => TryRead(directory) ?? Create(directory);

    public void Destroy(string directory) => new RocksOrderedStoreProvider(_options).Destroy(directory);

    private RocksOrderedStore? TryRead(string directory)
    {
        // RocksDB takes no lock for reading. This lock also detects a running member whose log is elsewhere.
        var lockFile = directory + "/LOCK";
        var held = files.Exists(lockFile) ? files.LockContents(lockFile) : null;
        RocksOrderedStore? store = null;
        try
        {
            store = RocksOrderedStore.OpenForReading(directory);
            store?.Closed = () => held?.Dispose();
            return store;
        }
        finally
        {
            if (store is null)
                held?.Dispose();
        }
    }

    private RocksOrderedStore Create(string directory)
    {
        var store = RocksOrderedStore.Open(directory, _options);
        store.Closed = () => files.Owner?.GiveAllUnlessOwned(directory);
        return store;
    }
}
