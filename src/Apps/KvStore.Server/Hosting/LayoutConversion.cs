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

    public async Task RunIfAskedAsync(CancellationToken stop)
    {
        if (parts.Options.StoreLayout is not { } wanted)
            return;
        if (StoppedMember.TryFind(parts.Files, _stores, node) is not { } store)
            return;
        if (_stores.LayoutOf(store) is not { } present || present == wanted)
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

    private void Convert(CancellationToken stop)
    {
        var started = Stopwatch.GetTimestamp();
        var (_, after) = StoppedMember.Rewrite(parts.Files, _stores, node, bytes => OnCopied(bytes, stop), BeforeCopy);
        parts.Logger.Info(
            "converted the layout of the store",
            ("layout", parts.Options.StoreLayout == StoreLayout.Split ? "split" : "unified"),
            ("files-bytes", after.TotalBytes),
            ("took", Stopwatch.GetElapsedTime(started))
        );
    }

    private void BeforeCopy(StoreSizes store)
    {
        // While the copy merges its tables, one level exists twice.
        var needed = store.TotalBytes + Math.Min(store.TotalBytes, parts.Store.LevelBaseBytes);
        var free = parts.Files.SpaceOf(node.StoreDirectory).FreeBytes;
        if (free < needed)
            throw new StartException(
                $"--store-layout: converting the store needs {needed} free bytes in {node.StoreDirectory}, which has {free}; "
                    + "the store is unchanged, so make room or start without this flag"
            );
        parts.Logger.Info(Doing, ("files-bytes", store.TotalBytes));
        _sinceProgress.Restart();
    }

    private void OnCopied(long bytes, CancellationToken stop)
    {
        stop.ThrowIfCancellationRequested();
        if (_sinceProgress.Elapsed < _progressInterval)
            return;
        parts.Logger.Info(Doing, ("copied-uncompressed-bytes", bytes));
        _sinceProgress.Restart();
    }
}
