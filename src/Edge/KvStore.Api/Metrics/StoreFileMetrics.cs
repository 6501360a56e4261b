using KvStore.Grpc;
using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Api;

/// <summary>The size of the store's files, and the work that the store has yet to do on them.</summary>
internal sealed class StoreFileMetrics(IKvNode node, ApiOptions options)
{
    /// <summary>
    /// How long a scrape waits for RocksDB before it uses the last values. RocksDB needs a lock that a thread blocked
    /// on the disk may hold.
    /// </summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    private readonly BackgroundRead<Reading> _read = new(_ => new(node.Sizes, node.StoreBacklog), _timeout)
    {
        Last = new(default, default),
    };

    public Task RefreshAsync() => _read.RefreshAsync(CancellationToken.None).AsTask();

    public void WriteTo(PrometheusText text)
    {
        var (sizes, backlog) = _read.Last!;
        text.Only(MetricTable.StoreFilesSizeInBytes, sizes.TotalBytes);
        text.Only(MetricTable.StoreDeadBytes, sizes.DeadBytes);
        text.Only(MetricTable.StoreDamaged, node.Damage is null ? 0 : 1);
        text.Only(MetricTable.WaitingForStore, 0);
        text.Only(MetricTable.StoreRecentRepairs, options.RecentRepairs());
        text.Only(MetricTable.StoreLayout, 1, PrometheusText.Label("layout", sizes.IsSplit ? "split" : "unified"));
        text.Family(MetricTable.StoreWaitingTables);
        text.Sample("work=\"flush\"", backlog.TablesToFlush);
        text.Sample("work=\"merge\"", backlog.TablesToMerge);
        text.Only(MetricTable.StorePendingMergeBytes, backlog.BytesToMerge);
        text.Only(MetricTable.StoreWriteStallSecondsTotal, backlog.WriteDelay.TotalSeconds);
        text.Only(MetricTable.StoreWriteLimitBytesPerSecond, node.Applied.BytesPerSecondMax ?? 0);
    }

    private sealed record Reading(StoreSizes Sizes, StoreBacklog Backlog);
}
