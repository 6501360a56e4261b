using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// Opens the store of a stopped member, for tools. It contains the data that the member had flushed. The log may have
/// later entries, which the member applies at its next start.
/// </summary>
/// <remarks>
/// First the log is locked, as a member does, and then the store. So tools never change the data of a running member,
/// and no member starts in the meantime, wherever its log is (D12).
/// </remarks>
public static class StoppedMember
{
    /// <exception cref="StorageException">There is no store, it has another layout, or another process has it open
    /// (<see cref="StorageFailure.Locked"/>).</exception>
    public static T Read<T>(
        IFileSystem files,
        IOrderedStoreProvider stores,
        NodeOptions options,
        Func<IOrderedStore, T> read
    )
    {
        using var held = Hold(files, options);
        using var store = stores.Open(Find(files, stores, options));
        StoredRevisions.RefuseFormerLayout(store);
        return read(store);
    }

    /// <summary>
    /// Copies the current data to a new store, without overwritten and deleted data. The new store replaces the
    /// member's store in one step (C10), and the old one is removed. Needs disk space for both. After a crash, one of
    /// the two is complete. <paramref name="onCopied"/> gets the bytes that were copied so far.
    /// </summary>
    /// <returns>The sizes before and after.</returns>
    /// <exception cref="StorageException">The same reasons as for <c>Read</c>. The store is then unchanged.</exception>
    public static (StoreSizes Before, StoreSizes After) Rewrite(
        IFileSystem files,
        IOrderedStoreProvider stores,
        NodeOptions options,
        Action<long>? onCopied = null
    )
    {
        using var held = Hold(files, options);
        var present = Find(files, stores, options);
        StoreCatalog catalog;
        string path;
        StoreSizes before,
            after;
        using (var store = stores.Open(present))
        {
            catalog = StoreCatalog.Open(files, stores, options.StoreDirectory);
            path = catalog.Begin();
            before = store.Sizes;
            after = CopyInto(stores, path, store, onCopied);
        }

        catalog.Adopt(path);
        // The copied store is removed explicitly, because RemoveLeftBehind does nothing until a start has checked the
        // member's store against the log.
        catalog.Discard(present);
        catalog.RemoveLeftBehind();
        return (before, after);
    }

    private static StoreSizes CopyInto(
        IOrderedStoreProvider stores,
        string path,
        IOrderedStore store,
        Action<long>? onCopied
    )
    {
        using var copy = stores.Open(path);
        StoreRecords.Copy(store, copy, onCopied);
        return copy.Sizes;
    }

    private static string Find(IFileSystem files, IOrderedStoreProvider stores, NodeOptions options) =>
        StoreCatalog.Find(files, stores, options.StoreDirectory)
        ?? throw new StorageException(
            StorageFailure.NotFound,
            $"stat {StoreCatalog.FileOf(options.StoreDirectory)}: no such file or directory"
        );

    private static IDisposable? Hold(IFileSystem files, NodeOptions options) =>
        files.Exists(options.WalDirectory) ? WriteAheadLog.Hold(files, options.WalDirectory) : null;
}
