using System.Diagnostics;
using KvStore.Node;
using KvStore.Platform;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>
/// Gives the member's store the layout that --store-layout names, before the member starts. The store is copied, and
/// the copy takes its place in one step. So a kill leaves one whole store, and the next start removes the other.
/// </summary>
internal sealed class LayoutConversion(ServerParts parts, NodeOptions node)
{
    private const string Doing = "converting the layout of the store";

    private static readonly TimeSpan _progressInterval = TimeSpan.FromSeconds(2);

    private readonly RocksOrderedStoreProvider _stores = new(parts.Store);
    private readonly Stopwatch _sinceProgress = new();

    /// <summary>Says why a start would refuse the conversion, or returns null. Changes nothing.</summary>
    public static string? Obstacle(IFileSystem files, NodeOptions node, StoreLayout? wanted)
    {
        var stores = new RocksOrderedStoreProvider(new RocksStoreOptions());
        if (StoreToConvert(files, stores, node, wanted) is not { } store)
            return null;
        return LackOfRoom(files, node, RocksOrderedStore.TableFilesIn(store).Bytes);
    }

    public async Task RunIfAskedAsync(CancellationToken stop)
    {
        if (StoreToConvert(parts.Files, _stores, node, parts.Options.StoreLayout) is null)
            return;
        await parts.Probes.StartAsync(Doing);
        var conversion = Task.Factory.StartNew(
            () => Convert(stop),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        await parts.Probes.DuringAsync(conversion);
    }

    /// <summary>The directory of the member's store, if that has another layout than the wanted one.</summary>
    private static string? StoreToConvert(
        IFileSystem files,
        RocksOrderedStoreProvider stores,
        NodeOptions node,
        StoreLayout? wanted
    )
    {
        if (wanted is null || StoppedMember.TryFind(files, stores, node) is not { } store)
            return null;
        try
        {
            return stores.LayoutOf(store) is { } present && present != wanted ? store : null;
        }
        catch (StorageException)
        {
            // The start reports the damaged store, after it has checked the log.
            return null;
        }
    }

    private static string? LackOfRoom(IFileSystem files, NodeOptions node, long storeBytes)
    {
        var needed = new RocksStoreOptions().BytesToCopy(storeBytes);
        var free = files.SpaceOf(node.StoreDirectory).FreeBytes;
        if (free >= needed)
            return null;
        return $"--store-layout: converting the store needs {needed} free bytes in {node.StoreDirectory}, which has {free}; "
            + "the store is unchanged, so make room or start without this flag";
    }

    private void Convert(CancellationToken stop)
    {
        var started = Stopwatch.GetTimestamp();
        var after = Rewrite(stop);
        parts.Logger.Info(
            "converted the layout of the store",
            ("layout", parts.Options.StoreLayout == StoreLayout.Split ? "split" : "unified"),
            ("files-bytes", after.TotalBytes),
            ("took", Stopwatch.GetElapsedTime(started))
        );
    }

    private StoreSizes Rewrite(CancellationToken stop)
    {
        try
        {
            return StoppedMember.Rewrite(parts.Files, _stores, node, bytes => OnCopied(bytes, stop), BeforeCopy).After;
        }
        catch (StorageException failed)
            when (failed is { IsStoreDamage: false, Failure: StorageFailure.Corrupt or StorageFailure.Io })
        {
            // If the cause is damage in the old store, report it as such, so that a peer's store can replace it.
            MemberInspection.ReadAll(parts.Files, _stores, node);
            throw;
        }
    }

    private void BeforeCopy(IOrderedStore store)
    {
        if (LackOfRoom(parts.Files, node, store.Sizes.TotalBytes) is { } lack)
            throw new StartException(lack);
        parts.Logger.Info(Doing, ("files-bytes", store.Sizes.TotalBytes));
    }

    private void OnCopied(long bytes, CancellationToken stop)
    {
        stop.ThrowIfCancellationRequested();
        if (_sinceProgress.IsRunning && _sinceProgress.Elapsed < _progressInterval)
            return;
        parts.Logger.Info(Doing, ("copied-uncompressed-bytes", bytes));
        _sinceProgress.Restart();
    }
}
