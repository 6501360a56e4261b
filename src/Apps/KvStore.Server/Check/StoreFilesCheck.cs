using KvStore.Node;
using KvStore.Platform;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>
/// Opens the store for reading, which finds missing and short files as a start does. The member may be running.
/// </summary>
internal static class StoreFilesCheck
{
    /// <summary>A running member replaces files meanwhile, so only a failure that repeats shows damage.</summary>
    private const int Attempts = 5;

    public static void Run(IFileSystem files, NodeOptions node, CheckReport report)
    {
        var failure = TryOpen(files, node);
        var isRepeated = false;
        for (var attempt = 1; attempt < Attempts && failure is not null; attempt++)
        {
            var earlier = failure.Message;
            failure = TryOpen(files, node);
            isRepeated |= failure?.Message == earlier;
        }

        if (isRepeated && failure is { Failure: StorageFailure.Corrupt })
            report.Error($"--data-dir: {Remedies.AddedTo(failure.Message)}");
        // Only a warning: a first start that was killed leaves an unfinished store, which the next start completes.
        else if (failure is not null)
            report.Warn($"--data-dir: cannot read the store, so a start may fail: {failure.Message}");
    }

    private static StorageException? TryOpen(IFileSystem files, NodeOptions node)
    {
        var stores = new RocksOrderedStoreProvider(new RocksStoreOptions());
        if (StoppedMember.TryFind(files, stores, node) is not { } directory)
            return null;
        try
        {
            using var store = RocksOrderedStore.OpenForReading(directory);
            return store is null ? new StorageException(StorageFailure.NotFound, $"{directory} has no store") : null;
        }
        catch (StorageException failed)
        {
            return failed;
        }
    }
}
