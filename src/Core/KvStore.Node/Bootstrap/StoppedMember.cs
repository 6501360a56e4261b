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
    /// <exception cref="StorageException">There is no store, it is of release 0.1.0, or another process has it open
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
    /// <paramref name="beforeCopy"/> gets the store, once the copies of earlier attempts are removed.
    /// Both may throw, which leaves the store unchanged.
    /// </summary>
    /// <returns>The sizes before and after.</returns>
    /// <exception cref="StorageException">The same reasons as for <c>Read</c>. The store is then unchanged.</exception>
    public static (StoreSizes Before, StoreSizes After) Rewrite(
        IFileSystem files,
        IOrderedStoreProvider stores,
        NodeOptions options,
        Action<long>? onCopied = null,
        Action<IOrderedStore>? beforeCopy = null
    )
    {
        using var held = Hold(files, options);
        var present = Find(files, stores, options);
        // The old store is removed, so it must not be one that a start refuses, such as one with a cut manifest.
        if (WriteAheadLog.Exists(files, options.WalDirectory))
            MemberInspection.Compare(files, stores, options);
        StoreCatalog catalog;
        string path;
        StoreSizes before,
            after;
        using (var store = stores.Open(present))
        {
            catalog = StoreCatalog.Open(files, stores, options.StoreDirectory);
            catalog.RemoveLeftBehind();
            before = store.Sizes;
            beforeCopy?.Invoke(store);
            (path, after) = Copy(catalog, store, onCopied);
        }

        catalog.Adopt(path);
        catalog.Discard(present);
        return (before, after);
    }

    private static (string Path, StoreSizes Sizes) Copy(
        StoreCatalog catalog,
        IOrderedStore store,
        Action<long>? onCopied
    )
    {
        var (path, copy) = catalog.BeginStore();
        try
        {
            using (copy)
            {
                StoreRecords.Copy(store, copy, onCopied);
                return (path, copy.Sizes);
            }
        }
        catch (Exception ended) when (ended is StorageException or OperationCanceledException)
        {
            catalog.Discard(path);
            throw;
        }
    }

    /// <summary>The directory of the member's store, or null if it has none. Changes nothing.</summary>
    public static string? TryFind(IFileSystem files, IOrderedStoreProvider stores, NodeOptions options) =>
        StoreCatalog.Find(files, stores, options.StoreDirectory);

    private static string Find(IFileSystem files, IOrderedStoreProvider stores, NodeOptions options) =>
        TryFind(files, stores, options)
        ?? throw new StorageException(
            StorageFailure.NotFound,
            $"stat {StoreCatalog.FileOf(options.StoreDirectory)}: no such file or directory"
        );

    private static IDisposable? Hold(IFileSystem files, NodeOptions options) =>
        files.Exists(options.WalDirectory) ? WriteAheadLog.Hold(files, options.WalDirectory) : null;
}
