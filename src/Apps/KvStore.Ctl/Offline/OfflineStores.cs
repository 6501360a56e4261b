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
    private readonly RocksOrderedStoreProvider _stores = new(new RocksStoreOptions());

    public IOrderedStore Open(string directory) => TryRead(directory) ?? Create(directory, layout: null);

    public IOrderedStore OpenLike(string directory, string model) => Create(directory, _stores.LayoutOf(model));

    public IOrderedStore? OpenForReading(string directory) => TryRead(directory);

    public string ManifestOf(string directory) => _stores.ManifestOf(directory);

    public void Destroy(string directory) => _stores.Destroy(directory);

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

    private RocksOrderedStore Create(string directory, StoreLayout? layout)
    {
        var store = RocksOrderedStore.Open(directory, new RocksStoreOptions { Layout = layout });
        store.Closed = () => files.Owner?.GiveAllUnlessOwned(directory);
        return store;
    }
}
