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

    public static void Run(IFileSystem files, NodeOptions node, bool hasRun, CheckReport report)
    {
        var failure = TryOpen(files, node);
        var isRepeated = false;
        for (var attempt = 1; attempt < Attempts && failure is not null; attempt++)
        {
            var earlier = failure.Message;
            failure = TryOpen(files, node);
            isRepeated |= failure?.Message == earlier;
        }

        if (failure is null)
            return;
        // A first start that was killed leaves no store or an unfinished one, which the next start completes.
        var isLost = hasRun && failure.Failure == StorageFailure.NotFound;
        if (isRepeated && (isLost || failure.Failure == StorageFailure.Corrupt))
            report.Error($"--data-dir: {Remedies.AddedTo(failure.Message)}");
        else
            report.Warn($"--data-dir: cannot read the store, so a start may fail: {failure.Message}");
    }

    private static StorageException? TryOpen(IFileSystem files, NodeOptions node)
    {
        var stores = new RocksOrderedStoreProvider(new RocksStoreOptions());
        if (StoppedMember.TryFind(files, stores, node) is not { } directory)
        {
            var missing = $"the member has a log, but no store in {node.StoreDirectory} (is its disk mounted?)";
            return new StorageException(StorageFailure.NotFound, missing);
        }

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
